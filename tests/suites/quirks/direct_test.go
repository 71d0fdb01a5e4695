package quirks

import (
	"flag"
	"fmt"
	"os"
	"time"

	. "github.com/onsi/ginkgo/v2"
)

var loginToken = flag.String("login-token", "", "a secret that the quirk `prints` shows")

// await waits until there is a file with this name.
func await(ctx SpecContext, name string) {
	for ctx.Err() == nil {
		if _, err := os.Stat(name); err == nil {
			return
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// These quirks show whether a runner behaves as the ginkgo command does.
var _ = Describe("[sig-quirks] Runner", func() {
	switch quirk {
	case "counts-processes":
		It("notes the number of processes", func() {
			suite, _ := GinkgoConfiguration()
			note(fmt.Sprint("processes: ", suite.ParallelTotal))
		})
	case "exits-well":
		It("ends its process", func() { fmt.Println("login SUCCESS!"); os.Exit(0) })
	case "entry-without-json":
		It("reports a channel", func() { AddReportEntry("queue", make(chan int)) })
	case "prints":
		It("prints what must not get through", func() {
			fmt.Print("\n::add-mask::x ", (*loginToken)[:7])
			time.Sleep(200 * time.Millisecond)
			fmt.Println((*loginToken)[7:])
			Fail("cannot log in with " + *loginToken)
		})
	case "pending", "pending-fails":
		ReportAfterEach(func(report SpecReport) {
			note(fmt.Sprint(report.State, " ", report.LeafNodeText))
			if quirk == "pending-fails" && report.State.String() == "pending" {
				Fail("no spec may be pending")
			}
		})
		PIt("is for later")
		It("is left out", func() {})
	case "fails-beside", "aborts-beside":
		It("never ends by itself", func(ctx SpecContext) {
			DeferCleanup(func() {
				// A second interrupt would end the node in this pause.
				time.Sleep(200 * time.Millisecond)
				note("cleaned up")
			})
			note("begun")
			<-ctx.Done()
		})
		It("fails meanwhile", func(ctx SpecContext) {
			await(ctx, os.Getenv("QUIRK_NOTES"))
			if quirk == "aborts-beside" {
				AbortSuite("enough")
			}
			Fail("enough")
		})
	case "long", "long-regrouped":
		// Both have as many specs, but the second has far fewer groups.
		var decorators []any
		if quirk == "long-regrouped" {
			decorators = append(decorators, Ordered)
		}
		Describe("short", decorators, func() {
			for number := 1; number <= 40; number++ {
				It(fmt.Sprint(number), func() { note(CurrentSpecReport().LeafNodeText) })
			}
		})
		It("is long", func() { note("long"); time.Sleep(300 * time.Millisecond) })
	}
})
