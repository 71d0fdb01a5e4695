// Package old is a suite on a Ginkgo that cannot list specs without running reporting nodes.
package old

import (
	"fmt"
	"os"
	"testing"

	. "github.com/onsi/ginkgo/v2"
)

func TestOld(t *testing.T) { RunSpecs(t, "Old") }

var _ = It("fails", func() { Fail("as always") })

var _ = ReportAfterSuite("own report", func(report Report) {
	text := fmt.Sprint("succeeded: ", report.SuiteSucceeded)
	if err := os.WriteFile(os.Getenv("OLD_REPORT"), []byte(text), 0o644); err != nil {
		Fail(err.Error())
	}
})
