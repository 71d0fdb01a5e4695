package quirks

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"encoding/xml"
	"flag"
	"fmt"
	"html"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
)

// told is the directory with plan.json, which says what the specs "Secrets" print and save. They keep a copy of
// everything there, for comparison.
var told = os.Getenv("QUIRK_TOLD")

type saying struct {
	Text  string
	Forms []string
	// To is a way to print, or the name of a file in the report directory.
	To string
}

var plan = func() (plan struct {
	// Word is a key and a name in each structured file, and in each archive.
	Word    string
	Outside []saying
	Shared  []saying
	Specs   []struct {
		Name, State string
		Says        []saying
	}
}) {
	if told != "" {
		check(json.Unmarshal(must(os.ReadFile(filepath.Join(told, "plan.json"))), &plan))
	}
	return plan
}()

// The two zones stand for a run that begins before midnight and ends after it.
func init() {
	if hours := 14; quirk == "midnight" {
		if os.Getenv("MULTIBEAM_DISCOVERY") != "" {
			hours = -12
		}
		time.Local = time.FixedZone("", hours*3600)
	}
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// jot adds a line of JSON to a file in told.
func jot(name string, value any) {
	file := must(os.OpenFile(filepath.Join(told, name), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644))
	defer file.Close()
	must(file.Write(append(must(json.Marshal(value)), '\n')))
}

func encode(form, text string) string {
	switch form {
	case "base64":
		return base64.StdEncoding.EncodeToString([]byte(text))
	case "base64+1":
		return encode("base64", ":"+text+"\n")
	case "base64+2":
		return encode("base64", "a:"+text+"\n")
	case "base64url":
		return base64.RawURLEncoding.EncodeToString([]byte("~" + text))
	case "base64wrapped":
		return regexp.MustCompile(".{76}").ReplaceAllString(encode("base64", text), "$0\n")
	case "hex":
		return hex.EncodeToString([]byte(text))
	case "indented":
		return strings.ReplaceAll(text, "\n", "\n    ")
	case "crlf":
		return strings.ReplaceAll(text, "\n", "\r\n")
	case "logged":
		return strings.ReplaceAll(text, "\n", "\nI0101 a.go:1] ")
	case "query":
		return url.QueryEscape(text)
	case "path":
		return url.PathEscape(text)
	case "html":
		return html.EscapeString(text)
	case "quoted":
		return strconv.Quote(text)
	case "ascii":
		return strconv.QuoteToASCII(text)
	case "json":
		return string(must(json.Marshal(text)))
	}
	panic("no such form: " + form)
}

func (s saying) text() string {
	text := s.Text
	for _, form := range s.Forms {
		text = encode(form, text)
	}
	jot("said.jsonl", []string{s.Text, text})
	return "said " + text + " over"
}

func shared() (data []byte) {
	for _, saying := range plan.Shared {
		data = append(data, saying.text()...)
	}
	return data
}

// content makes a file of the kind that its name says.
func content(name, text string) []byte {
	var out bytes.Buffer
	now, word := time.Now().UTC().Format(time.RFC3339), plan.Word
	inner := word + "-0.log"
	switch kind := filepath.Ext(name); {
	case kind == ".json":
		fields := map[string]any{"name": word, "time": now, word: 1, "said": []string{text}}
		return must(json.MarshalIndent(fields, "", " "))
	case kind == ".yaml":
		value := encode("json", text)
		if strings.HasPrefix(name, "block") {
			value = "|\n    " + encode("indented", text)
		} else if strings.HasPrefix(name, "single") && !strings.Contains(text, "\n") {
			value = "'" + strings.ReplaceAll(text, "'", "''") + "' # a comment"
		} else if strings.HasPrefix(name, "plain") && !strings.ContainsAny(text, "\n:#") {
			value = text
		}
		fmt.Fprintf(&out, "# ä\nname: %s\ntime: %q\n%s: 1\nsaid:\n  - %s\n", word, now, word, value)
	case kind == ".xml":
		fmt.Fprintf(&out, "<%s name=%q time=%q><said>", word, word, now)
		check(xml.EscapeText(&out, []byte(text)))
		fmt.Fprintf(&out, "</said></%s>\n", word)
	case kind == ".zip":
		archive := zip.NewWriter(&out)
		must(must(archive.Create(inner)).Write([]byte(text)))
		check(archive.Close())
	case kind == ".tar":
		archive := tar.NewWriter(&out)
		check(archive.WriteHeader(&tar.Header{Name: inner, Size: int64(len(text))}))
		must(archive.Write([]byte(text)))
		check(archive.Close())
	case kind == ".gz":
		packed := gzip.NewWriter(&out)
		must(packed.Write(content(strings.TrimSuffix(name, kind), text)))
		check(packed.Close())
	case kind == ".db":
		fmt.Fprintf(&out, "\x00\x01%s\x00", text)
	default:
		out.WriteString(text + "\n")
	}
	return out.Bytes()
}

var _ = Describe("Secrets", func() {
	if told == "" {
		return
	}
	for _, saying := range plan.Outside {
		fmt.Println(saying.text())
	}
	for _, spec := range plan.Specs {
		It(spec.Name, func(ctx SpecContext) {
			jot("begun.jsonl", []any{spec.Name, CurrentSpecReport().StartTime})
			last := "nothing"
			for _, saying := range spec.Says {
				switch text := saying.text(); saying.To {
				case "stdout":
					fmt.Println(text)
				case "writer":
					GinkgoWriter.Println(text)
				case "step":
					By(text)
				case "entry":
					AddReportEntry(text, map[string]string{"said": text})
				case "end":
					last = text
				default:
					bytes := content(saying.To, text)
					check(os.WriteFile(filepath.Join(*reportDir, saying.To), bytes, 0o644))
					check(os.WriteFile(filepath.Join(told, saying.To), bytes, 0o644))
				}
			}
			switch spec.State {
			case "failed":
				Fail(last)
			case "skipped":
				Skip(last)
			case "panicked":
				panic(last)
			case "waits":
				jot("waits", spec.Name)
				for ctx.Err() == nil {
					if _, err := os.Stat(filepath.Join(told, "gate")); err == nil {
						return
					}
					time.Sleep(10 * time.Millisecond)
				}
			}
		})
	}
})

// Usually, the suite is one that has no such flag.
var reportDir = func() *string {
	if told == "" && quirk != "set-up" {
		return nil
	}
	return flag.String("report-dir", "", "where files go")
}()
