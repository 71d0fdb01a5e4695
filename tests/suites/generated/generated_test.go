// Package generated is a suite that builds its specs from a description in a file, so that a search can try
// thousands of suites with one binary. The README describes the file.
package generated

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/ginkgo/v2"
	"github.com/onsi/ginkgo/v2/types"
)

type description struct {
	// Main has what TestMain does: before the tests, in a plain Go test, and after the tests.
	Main struct{ Before, Beside, After string }
	// Title is what the suite calls itself, instead of "Generated".
	Title string
	// Version is the answer to --version. Without one, the suite does not have that flag.
	Version string
	// Config has the options that the suite's code sets, such as "skip=reads".
	Config []string
	// Padding is the number of further specs, which are pending.
	Padding int
	Nodes   []*node
}

type node struct {
	ID   int
	Kind string
	Text string
	Line int
	// Marks has decorators, such as "Label=red", and the marks RandomName, Shuffled, Cleans, Named, and Writes.
	Marks []string
	// Does has what the node does the first time, the second time, and so on. The last entry repeats.
	Does     []string
	Children []*node
}

var suite description

func TestMain(m *testing.M) {
	text, err := os.ReadFile(os.Getenv("GENERATED_SUITE"))
	must(err)
	must(json.Unmarshal(text, &suite))
	must(os.MkdirAll(statePath(""), 0o755))
	if suite.Version != "" {
		isAsked := flag.Bool("version", false, "print the version")
		if flag.Parse(); *isAsked {
			fmt.Println(suite.Version)
			return
		}
	}

	record(event{Event: "set-up", Kind: "TestMain"})
	release, isFree := lock("main", true)
	if !isFree {
		record(event{Event: "busy", Kind: "TestMain"})
	}
	if suite.Main.Before != "" {
		record(event{Event: "run", Kind: "TestMain", Does: suite.Main.Before})
		act(nil, suite.Main.Before, 0)
	}
	status := m.Run()
	release()
	record(event{Event: "torn-down", Kind: "TestMain"})
	if suite.Main.After == "fail" {
		status = 3
	}
	if hasLeaked || suite.Main.After == "leak" {
		fmt.Println("something has leaked")
		status = 1
	}
	os.Exit(status)
}

func TestBeside(t *testing.T) {
	if suite.Main.Beside == "fail" {
		t.Error("the test beside the suite fails")
	}
}

func TestGenerated(t *testing.T) {
	declareAll(suite.Nodes, false)
	for index := 0; index < suite.Padding; index++ {
		It(fmt.Sprintf("padding %d", index), Pending)
	}
	config, reporting := GinkgoConfiguration()
	for _, option := range suite.Config {
		switch name, value, _ := strings.Cut(option, "="); name {
		case "skip":
			config.SkipStrings = append(config.SkipStrings, value)
		case "default-focus":
			if len(config.FocusStrings) == 0 {
				config.FocusStrings = []string{value}
			}
		case "label-filter":
			config.LabelFilter = value
		case "randomize-all":
			config.RandomizeAllSpecs = true
		case "flake-attempts":
			config.FlakeAttempts = number(value)
		default:
			panic("unknown option " + option)
		}
	}
	RunSpecs(t, cmp.Or(suite.Title, "Generated"), config, reporting)
}

// declareAll declares nodes. If they are shuffled, specs and containers come as from a loop over a map.
func declareAll(nodes []*node, isShuffled bool) {
	var later []*node
	for _, n := range nodes {
		if isShuffled && n.Line > 0 {
			later = append(later, n)
		} else {
			n.declare()
		}
	}
	for _, index := range rand.Perm(len(later)) {
		later[index].declare()
	}
}

func (n *node) declare() {
	args := func(body any) []any { return append(n.decorators(), body) }
	switch n.Kind {
	case "Describe":
		Describe(n.name(), args(func() {
			if len(n.Does) > 0 {
				record(event{Event: "run", Node: n.ID, Kind: n.Kind, Does: n.Does[0]})
				act(nil, n.Does[0], n.ID)
			}
			declareAll(n.Children, n.has("Shuffled"))
		})...)
	case "DescribeTable":
		table := args(func(ctx SpecContext, entry *node) { entry.spec(ctx) })
		for _, entry := range n.Children {
			table = append(table, Entry(entry.name(), append(entry.decorators(), entry)...))
		}
		DescribeTable(n.name(), table...)
	case "It":
		It(n.name(), args(n.spec)...)
	case "BeforeEach":
		BeforeEach(args(n.run)...)
	case "JustBeforeEach":
		JustBeforeEach(args(n.run)...)
	case "AfterEach":
		AfterEach(args(n.run)...)
	case "BeforeAll":
		BeforeAll(n.run)
	case "AfterAll":
		AfterAll(n.run)
	case "ReportAfterEach":
		ReportAfterEach(func(ctx SpecContext, report SpecReport) {
			// Multibeam gives no process the specs that are pending or not selected.
			if report.NumAttempts > 0 {
				n.run(ctx)
			}
		})
	case "BeforeSuite":
		needsProcess = true
		BeforeSuite(n.prepareProcess)
	case "AfterSuite":
		AfterSuite(n.leaveProcess)
	case "SynchronizedBeforeSuite":
		needsProcess, needsDatabase = true, true
		SynchronizedBeforeSuite(n.Children[0].createDatabase, n.Children[1].openDatabase)
	case "SynchronizedAfterSuite":
		SynchronizedAfterSuite(n.Children[1].leaveProcess, n.Children[0].removeDatabase)
	case "ReportBeforeSuite":
		ReportBeforeSuite(func(ctx SpecContext, _ Report) { n.run(ctx) })
	case "ReportAfterSuite":
		name := "sums up"
		if n.has("Named") {
			name = n.Text
		}
		ReportAfterSuite(name, n.sumUp)
	default:
		panic("unknown kind " + n.Kind)
	}
}

// sumUp is the body of a ReportAfterSuite. With a text, it acts only if the spec with that text has passed.
func (n *node) sumUp(ctx SpecContext, report Report) {
	specs := report.SpecReports.WithLeafNodeType(types.NodeTypeIt)
	passed := specs.WithState(types.SpecStatePassed)
	note := fmt.Sprintf("%d passed, %d failed", len(passed), specs.CountWithState(types.SpecStateFailureStates))
	if n.has("Writes") {
		must(os.WriteFile("own.txt", []byte(note), 0o644))
	}
	acts := n.Text == ""
	for _, spec := range passed {
		acts = acts || spec.LeafNodeText == n.Text
	}
	if acts {
		n.runWithNote(ctx, note)
	}
}

func (n *node) name() string {
	if n.has("RandomName") {
		return fmt.Sprintf("%s#%d", n.Text, rand.Int63())
	}
	return n.Text
}

func (n *node) has(mark string) bool {
	for _, own := range n.Marks {
		if own == mark {
			return true
		}
	}
	return false
}

func (n *node) decorators() []any {
	var all []any
	if n.Line > 0 {
		all = append(all, types.CodeLocation{FileName: "generated.go", LineNumber: n.Line})
	}
	plain := map[string]any{
		"Ordered": Ordered, "ContinueOnFailure": ContinueOnFailure, "OncePerOrdered": OncePerOrdered,
		"Serial": Serial, "Pending": Pending, "Focus": Focus,
	}
	for _, mark := range n.Marks {
		switch name, value, _ := strings.Cut(mark, "="); name {
		case "RandomName", "Shuffled", "Cleans":
		case "Label":
			all = append(all, Label(value))
		case "FlakeAttempts":
			all = append(all, FlakeAttempts(number(value)))
		case "MustPassRepeatedly":
			all = append(all, MustPassRepeatedly(number(value)))
		case "SpecPriority":
			all = append(all, SpecPriority(number(value)))
		case "SpecTimeout":
			all = append(all, SpecTimeout(duration(value)))
		case "NodeTimeout":
			all = append(all, NodeTimeout(duration(value)))
		case "GracePeriod":
			all = append(all, GracePeriod(duration(value)))
		default:
			if plain[name] == nil {
				panic("unknown mark " + mark)
			}
			all = append(all, plain[name])
		}
	}
	return all
}

func number(text string) int {
	value, err := strconv.Atoi(text)
	must(err)
	return value
}

func duration(text string) time.Duration {
	value, err := time.ParseDuration(text)
	must(err)
	return value
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
