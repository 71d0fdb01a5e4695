// Package frozen is the suite of the runs that released versions left in tests/compatibility/stored. A run goes on
// only with the specs that it began with, so nothing here ever changes, line numbers included.
package frozen

import (
	"context"
	"flag"
	"fmt"
	"os"
	"strconv"
	"testing"
	"time"

	. "github.com/onsi/ginkgo/v2"
)

const version = "v1.34.0"

var printVersion = flag.Bool("version", false, "Displays version information.")

func TestMain(m *testing.M) {
	flag.Parse()
	if *printVersion {
		fmt.Println(version)
		os.Exit(0)
	}
	os.Exit(m.Run())
}

func TestFrozen(t *testing.T) {
	RunSpecs(t, "Frozen suite")
}

// step takes FROZEN_MS milliseconds.
func step() {
	ms, _ := strconv.Atoi(os.Getenv("FROZEN_MS"))
	time.Sleep(time.Duration(ms) * time.Millisecond)
}

var _ = SynchronizedBeforeSuite(func() []byte {
	fmt.Fprintln(GinkgoWriter, "e2e test version: "+version)
	fmt.Fprintln(GinkgoWriter, "kube-apiserver version: "+version)
	return []byte("from process 1")
}, func(data []byte) {
	fmt.Fprintf(GinkgoWriter, "process %d got %q\n", GinkgoParallelProcess(), data)
})

var _ = SynchronizedAfterSuite(func() {}, func() {})

var _ = Describe("[sig-frozen] Steps", func() {
	for number := 1; number <= 12; number++ {
		It(fmt.Sprintf("takes step %d [Conformance]", number), Label("step"), step)
	}
	It("takes a step alone [Serial] [Conformance]", Serial, step)
	It("takes another step alone [Serial] [Conformance]", Serial, step)
	Context("in order", Ordered, func() {
		It("takes the first step", step)
		It("takes the second step", step)
	})
})

var _ = Describe("[sig-frozen] States", func() {
	It("passes", func() {
		fmt.Println("a line on standard output")
	})
	It("fails", func() {
		Fail("expected\n    <int>: 1\nto equal\n    <int>: 2")
	})
	It("panics", func() {
		panic("at the disco")
	})
	It("times out", SpecTimeout(50*time.Millisecond), func(ctx context.Context) {
		<-ctx.Done()
	})
	It("skips itself", func() {
		Skip("not on this cluster")
	})
	PIt("is pending")
	It("ends its process the first time", func() {
		// FROZEN_ONCE names a file that says so.
		if path := os.Getenv("FROZEN_ONCE"); path != "" {
			if file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL, 0o644); err == nil {
				file.Close()
				os.Exit(7)
			}
		}
	})
	Context("in order", Ordered, func() {
		It("fails first", func() { Fail("the first one fails") })
		It("is skipped then", func() {})
	})
	DescribeTable("of a table", func(wanted bool) {
		if !wanted {
			Fail("not wanted")
		}
	}, Entry("with äöü & <tags>", true), Entry("with a failure", false))
})
