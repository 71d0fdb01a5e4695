package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"
)

// commandSeeds is how many seeds each row of compareCommands runs with.
const commandSeeds = 5

// smallSuite has SPECS empty specs. With UNEVEN they take 20 ms, and three of them 2 s.
const smallSuite = `package small

import (
	"os"
	"strconv"
	"testing"
	"time"

	. "github.com/onsi/ginkgo/v2"
)

func TestSmall(t *testing.T) { RunSpecs(t, "Small") }

var _ = Describe("spec", func() {
	count, _ := strconv.Atoi(os.Getenv("SPECS"))
	for number := range count {
		var pause time.Duration
		if os.Getenv("UNEVEN") != "" {
			pause = 20 * time.Millisecond
			if number < 3 {
				pause = 2 * time.Second
			}
		}
		It(strconv.Itoa(number), func() { time.Sleep(pause) })
	}
})
`

// commandRow is one command line.
type commandRow struct {
	name      string
	env, args []string
}

// compareCommands runs the same command lines with `ginkgo` and `multibeam ginkgo`, in turns. For each seed, Multibeam
// runs once with an empty cache and another seed, and then again.
func compareCommands(o options, scratch string) error {
	project := filepath.Join(scratch, "project")
	if err := makeProject(project, filepath.Base(o.suites)); err != nil {
		return err
	}
	var rows []commandRow
	for _, procs := range []string{"--procs=1", "--procs=2"} {
		for _, specs := range []string{"500", "5000"} {
			rows = append(rows, commandRow{specs + " empty specs, `" + procs + "`", []string{"SPECS=" + specs}, []string{procs, "small.test"}})
		}
		rows = append(rows, commandRow{"Gomega's matchers, `" + procs + "`", nil, []string{procs, "matchers/matchers.test"}})
	}
	rows = append(rows,
		commandRow{"`-r` over ten small packages", []string{"SPECS=10"}, []string{"-r", "ten"}},
		commandRow{"200 specs, three of them long, `--procs=4`", []string{"SPECS=200", "UNEVEN=1"}, []string{"--procs=4", "--randomize-all", "small.test"}})
	fmt.Println("\n| suite | `ginkgo` | `multibeam ginkgo`, first run | second run |")
	fmt.Println("|---|---:|---:|---:|")
	programs := [][]string{{filepath.Join(o.suites, "ginkgo")}, {o.multibeam, "ginkgo"}, {o.multibeam, "ginkgo"}}
	for number, row := range rows {
		var walls [3][]time.Duration
		for seed := 1; seed <= commandSeeds; seed++ {
			env := append(row.env, fmt.Sprintf("XDG_CACHE_HOME=%s/cache-%d-%d", scratch, number, seed))
			for i, seed := range []int{seed, seed%commandSeeds + 1, seed} {
				begin := time.Now()
				if _, err := runIn(project, env, slices.Concat(programs[i], []string{fmt.Sprint("--seed=", seed)}, row.args)...); err != nil {
					return err
				}
				walls[i] = append(walls[i], time.Since(begin))
			}
		}
		theirs := median(walls[0]).Seconds()
		fmt.Printf("| %s | %.3f s | %.3f s | %.3f s |\n", row.name, theirs,
			median(walls[1]).Seconds(), median(walls[2]).Seconds())
	}
	return nil
}

// makeProject writes a Go module with ten small suites, and builds one of them and Gomega's matchers.
func makeProject(project, ginkgo string) error {
	for number := range 10 {
		dir := filepath.Join(project, "ten", fmt.Sprint("p", number))
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, "small_test.go"), []byte(smallSuite), 0o644); err != nil {
			return err
		}
	}
	goCache, err := runIn(project, []string{"GINKGO=" + ginkgo, "MATCHERS=github.com/onsi/gomega/matchers"}, "sh", "-ec", `
		exec 3>&1 >log 2>&1
		trap '[ $? = 0 ] || cat log >&3' EXIT
		go mod init bench
		go get "github.com/onsi/ginkgo/v2@v$GINKGO"
		go test -mod=mod -c -o matchers/ "$MATCHERS"
		cp -r "$(go list -f '{{.Dir}}' "$MATCHERS")/test_data" matchers
		chmod -R u+w matchers
		go test -c -o small.test ./ten/p0
		printf %s "$(go env GOCACHE)" >&3`)
	if err != nil {
		return err
	}
	// Otherwise Go's cache would move with XDG_CACHE_HOME.
	return os.Setenv("GOCACHE", goCache)
}

func runIn(dir string, env []string, words ...string) (string, error) {
	command := exec.Command(words[0], words[1:]...)
	command.Dir, command.Env = dir, append(os.Environ(), env...)
	output, err := command.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", command, err, tail(string(output)))
	}
	return string(output), nil
}
