package main

import (
	"fmt"
	"os"
	"path/filepath"
	"time"
)

const (
	// scalingProcesses is the number of processes on each cluster.
	scalingProcesses = 16
	// maxScale keeps the time that processes need to start from deciding the result.
	maxScale = 10
)

// secondRun is multibeam with the durations that a first run has measured.
type secondRun struct{ multibeam }

func (secondRun) name() string { return "multibeam, second run" }

func (r secondRun) run(dir string, s scenario, seed int) (sample, error) {
	if _, err := r.multibeam.run(dir, s, seed); err != nil {
		return sample{}, err
	}
	if err := os.Remove(filepath.Join(dir, "trace")); err != nil {
		return sample{}, err
	}
	return r.multibeam.run(dir, s, seed)
}

// scaling replays the published run on more and more clusters. Its specs only wait, so each cluster
// acts as if it had CPUs of its own.
func scaling(o options, scratch string) error {
	work, err := readWork(o.durations)
	if err != nil {
		return err
	}
	o.scale = min(o.scale, maxScale)
	rows := []struct {
		runner   runner
		clusters int
	}{
		{ginkgo{o}, 1}, {multibeam{o}, 1}, {multibeam{o}, 2}, {multibeam{o}, 4}, {multibeam{o}, 8},
		{services{o}, 4}, {secondRun{multibeam{o}}, 4},
	}
	samples := make([][]sample, len(rows))
	for round := 1; round <= o.rounds; round++ {
		for i, row := range rows {
			dir := filepath.Join(scratch, fmt.Sprintf("%d-%d", round, i))
			if err := os.Mkdir(dir, 0o755); err != nil {
				return err
			}
			name := fmt.Sprintf("%s on %d clusters", row.runner.name(), row.clusters)
			taken, err := row.runner.run(dir, scenario{clusters: row.clusters, processes: scalingProcesses}, round)
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			samples[i] = append(samples[i], taken)
			fmt.Fprintf(os.Stderr, "bench: round %d, %s: %.2f s\n", round, name, taken.wall.Seconds())
		}
	}
	fmt.Printf("Medians of %d runs each, in turns; durations of the real run divided by %d; %s.\n\n",
		o.rounds, o.scale, machine())
	fmt.Println("| runner | clusters | whole command | ÷ `ginkgo` | lower bound | ÷ lower bound | first spec to last, ÷ lower bound |")
	fmt.Println("|---|---:|---:|---:|---:|---:|---:|")
	for i, row := range rows {
		took := summarize(samples[i])
		bound := work.limit(row.clusters, scalingProcesses) / time.Duration(o.scale)
		fmt.Printf("| %s | %d | %.1f s | %s | %.1f s | %s | %s |\n", row.runner.name(), row.clusters,
			took.wall.Seconds(), ratio(took.wall, summarize(samples[0]).wall),
			bound.Seconds(), ratio(took.wall, bound), ratio(took.span, bound))
	}
	return nil
}
