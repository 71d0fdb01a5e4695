package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

// tinyRounds is how many times more often the tiny suites run than the others.
const tinyRounds = 3

// tiny compares the two commands on suites whose specs take no time, so that only the runner's own cost is left.
// Discovery is not cached, as after each change of a suite.
func tiny(o options, scratch string) error {
	fmt.Println("\n| specs that take no time, 2 processes | `ginkgo` | `multibeam ginkgo` | more |")
	fmt.Println("|---|---:|---:|---:|")
	programs := [][]string{{filepath.Join(o.suites, "ginkgo")}, {o.multibeam, "ginkgo"}}
	for _, suite := range [][2]string{{"a tiny suite", "quirks.test"}, {"402 specs", "shaped.test"}} {
		var walls [2][]time.Duration
		for round := 0; round < o.rounds*tinyRounds; round++ {
			for i, program := range programs {
				cache, err := os.MkdirTemp(scratch, "cache-")
				if err != nil {
					return err
				}
				command := exec.Command(program[0], append(program[1:], "--procs=2", filepath.Join(o.suites, suite[1]))...)
				command.Env = append(os.Environ(), "XDG_CACHE_HOME="+cache, "QUIRK_PAUSE=0s", "SHAPED_SCALE=1000000000")
				begin := time.Now()
				if output, err := command.CombinedOutput(); err != nil {
					return fmt.Errorf("%s: %w\n%s", command, err, tail(string(output)))
				}
				walls[i] = append(walls[i], time.Since(begin))
			}
		}
		theirs, ours := median(walls[0]).Seconds(), median(walls[1]).Seconds()
		fmt.Printf("| %s | %.2f s | %.2f s | %.2f s |\n", suite[0], theirs, ours, ours-theirs)
	}
	return nil
}
