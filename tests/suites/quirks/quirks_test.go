// Package quirks is a suite whose few specs pass, and that does one unusual
// thing: what QUIRK names.
package quirks

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	. "github.com/onsi/ginkgo/v2"
	"github.com/onsi/ginkgo/v2/types"
)

var quirk = os.Getenv("QUIRK")

// ranAlone is set on the one process that ran the Serial spec: quirks at the
// end show there alone, and not while the suite is merely looked into.
var ranAlone bool

func ends(how string) bool { return ranAlone && quirk == how }

// once is true the first time, or always when QUIRK_ONCE names no file.
func once() bool {
	path := os.Getenv("QUIRK_ONCE")
	if path == "" {
		return true
	}
	file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL, 0o644)
	if err == nil {
		file.Close()
	}
	return err == nil
}

// pause is how long specs take.
func pause() time.Duration {
	pause, err := time.ParseDuration(os.Getenv("QUIRK_PAUSE"))
	if err != nil {
		return 20 * time.Millisecond
	}
	return pause
}

func TestMain(m *testing.M) {
	if quirk == "own-version" && os.Args[len(os.Args)-1] == "--version" {
		fmt.Println("v3.2.1")
		return
	}
	tearDown := setUp()
	code := m.Run()
	tearDown()
	if ends("exit") {
		fmt.Println("last words of TestMain")
		code = 3
	}
	os.Exit(code)
}

func TestQuirks(t *testing.T) {
	suite, reporter := GinkgoConfiguration()
	configure(&suite)
	RunSpecs(t, "Quirks", suite, reporter)
	if ends("panic") {
		panic("boom after the suite")
	}
	if ends("kill") {
		if err := syscall.Kill(os.Getpid(), syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		select {}
	}
}

func TestBeside(t *testing.T) {
	if ends("test") {
		t.Fatal("something is left behind")
	}
}

// configure sets in code what the command line sets otherwise.
func configure(suite *types.SuiteConfig) {
	switch quirk {
	case "seed":
		suite.RandomSeed += int64(GinkgoParallelProcess())
	case "family":
		suite.LabelFilter = os.Getenv("FAMILY")
	case "other-in-run":
		suite.LabelFilter = "!1x"
	case "skip-in-code":
		suite.SkipStrings = append(suite.SkipStrings, "works 3")
	case "flakes-in-code":
		suite.FlakeAttempts = 2
	case "timeout-in-code":
		suite.Timeout = 10 * time.Minute
	}
}

// A suite has one before-suite, of one of two kinds.
var _ = func() bool {
	if quirk == "skip-everywhere" {
		return BeforeSuite(func() { Skip("no such cloud") })
	}
	return SynchronizedBeforeSuite(func() []byte {
		if quirk == "skip" {
			Skip("no such cloud")
		}
		config, _ := GinkgoConfiguration()
		return append(make([]byte, config.ParallelTotal), shared()...)
	}, func(ctx SpecContext, databases []byte) {
		if (quirk == "seed" || quirk == "uneven") && GinkgoParallelProcess() == 1 {
			// It is as discovery saw it, and could run specs before process 2 has started and is refused.
			<-ctx.Done()
		}
		if quirk == "databases" {
			// Process 1 has prepared one for each process that it was told of.
			databases[GinkgoParallelProcess()-1]++
		}
		if quirk == "before-suite" && GinkgoParallelProcess() == 2 && once() {
			os.Exit(5)
		}
	})
}()

var _ = AfterSuite(func() {
	if ends("after-suite") {
		os.Exit(4)
	}
})

var _ = Describe("[sig-quirks] Specs", func() {
	process := GinkgoParallelProcess()
	for number := 1; number <= 6; number++ {
		name := fmt.Sprintf("works %d", number)
		if quirk == "names" && process == 2 {
			name += " elsewhere"
		}
		if quirk == "names" && process == 1 {
			// Otherwise it could run all specs before process 2 has started.
			It(name, func(ctx SpecContext) { <-ctx.Done() })
			continue
		}
		It(name, func() {
			if quirk == "databases" && process == 1 && once() {
				_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
				select {}
			}
			time.Sleep(pause())
		})
	}
	if quirk == "uneven" && process == 2 {
		It("is on process 2 only", func() {})
	}
	if quirk == "tells" {
		It("tells what it knows", func() {
			fmt.Println("the password is", os.Getenv("DB_PASSWORD"))
			Fail("cannot log in with " + os.Getenv("DB_PASSWORD"))
		})
	}
	if quirk == "silent-skip" {
		It("skips itself without a word", func() { Skip("") })
		It("does so alone", Serial, func() { Skip("") })
	}
	if quirk == "flakes" {
		It("may fail once", FlakeAttempts(2), func() {})
	}
	if quirk == "repeats" {
		It("has to pass twice", MustPassRepeatedly(2), func() {})
	}
	It("runs alone", Serial, func() { ranAlone = true })
})

// hostile is text that a web page must not obey.
const hostile = "<script>document.title='obeyed'</script><img src=x onerror=\"document.title='obeyed'\"> \u202eשלום & ?#%"

// Each of these specs fails as soon as there is a file with its number in QUIRK_GATES.
var _ = Describe("[sig-quirks] Gates", func() {
	if quirk != "gates" {
		return
	}
	for number := 1; number <= 3; number++ {
		It(fmt.Sprintf("gate %d %s", number, hostile), func(ctx SpecContext) {
			for ctx.Err() == nil {
				if _, err := os.Stat(fmt.Sprint(os.Getenv("QUIRK_GATES"), "/", number)); err == nil {
					GinkgoWriter.Printf("%s\n%s\n\nevent: stopped\ndata: x\n\nlast line\n", hostile, strings.Repeat("x", 1<<20))
					// Messages that differ only in a number would be one group.
					Fail(fmt.Sprintf("message %d %s%s", number, hostile, strings.Repeat("!", number)))
				}
				time.Sleep(pause())
			}
		})
	}
})

// Kubernetes' framework gives its slow specs a priority.
var _ = Describe("[sig-quirks] Slow", func() {
	for number := 1; quirk == "slow-first" && number <= 6; number++ {
		It(fmt.Sprint("is slow ", number), Label("Slow"), SpecPriority(1), func() {})
		It(fmt.Sprint("is slow and alone ", number), Label("Slow"), SpecPriority(1), Serial, func() {})
	}
})

// Priorities change the order of specs.
var _ = Describe("[sig-quirks] Priorities", func() {
	if quirk != "priority" {
		return
	}
	It("comes first", SpecPriority(1), func() {})
	It("comes last", SpecPriority(-1), func() {})
	Describe("alone", Serial, func() {
		for number := -2; number <= 2; number++ {
			It(fmt.Sprint("has priority ", number), SpecPriority(number), func() {})
		}
		Describe("in steps", Ordered, func() {
			for number := 1; number <= 3; number++ {
				It(fmt.Sprint("step ", number), func() {})
			}
		})
	})
	ReportAfterEach(func(SpecReport) { once() })
})

// The longer these specs take, the later their priorities want them.
var _ = func() bool {
	if quirk != "order" {
		return false
	}
	takes := func(pause time.Duration) func() {
		return func() { note(CurrentSpecReport().LeafNodeText); time.Sleep(pause) }
	}
	It("smoke", SpecPriority(5), takes(0))
	It("usual", takes(100*time.Millisecond))
	return It("cleanup", SpecPriority(-5), takes(300*time.Millisecond))
}()
