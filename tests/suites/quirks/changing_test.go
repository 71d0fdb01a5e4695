package quirks

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	. "github.com/onsi/ginkgo/v2"
)

// setUp makes something with a fixed name, and returns what removes it.
func setUp() (tearDown func()) {
	if quirk != "set-up" {
		return func() {}
	}
	if err := os.Mkdir("database", 0o755); err != nil {
		panic(err)
	}
	return func() { os.Remove("database") }
}

// mock refuses every request, as mocks for HTTP do with hosts that they do not know.
type mock struct{}

func (mock) RoundTrip(*http.Request) (*http.Response, error) {
	return nil, errors.New("no mock for this request")
}

func init() {
	if quirk == "mock-at-start" {
		http.DefaultTransport = mock{}
	}
}

var _ = Describe("[sig-quirks] Changing", func() {
	switch quirk {
	case "family":
		// As many specs are selected for either family.
		It("has an IPv4 address", Label("ipv4"), func() {})
		It("has an IPv6 address", Label("ipv6"), func() { Fail("no address") })
	case "files":
		files, _ := filepath.Glob("*.txt")
		for _, file := range files {
			It(file, func() {
				if file == "bad.txt" {
					Fail("bad file")
				}
			})
		}
	case "other-in-run":
		It("is left out of the discovery", Label(os.Getenv("MULTIBEAM_DISCOVERY")+"x"), func() { Fail("it has run") })
	case "start-times":
		start := time.Now().UnixNano()
		for number := 1; number <= 4; number++ {
			It(fmt.Sprint("started at ", start, " as ", number), func() { note(fmt.Sprint("plain ", number)) })
		}
		Describe(fmt.Sprint("alone since ", start), Serial, Ordered, func() {
			It("takes a step", func() { note("step 1") })
			It("takes another step", func() { note("step 2") })
		})
	case "goroutine":
		It("starts a worker", Label("crash"), func() {
			note("worker")
			if once() {
				go func() {
					var counts map[string]int
					counts["jobs"]++
				}()
				select {}
			}
		})
	case "mock-in-tree":
		http.DefaultTransport = mock{}
	case "mock-in-spec":
		It("mocks for good", func() { http.DefaultTransport = mock{} })
	case "waits":
		for number := 1; number <= 4; number++ {
			It(fmt.Sprint("waits ", number), func(ctx SpecContext) {
				note("begun")
				for ctx.Err() == nil {
					if _, err := os.Stat("gate"); err == nil {
						return
					}
					time.Sleep(pause())
				}
			})
		}
	}
})
