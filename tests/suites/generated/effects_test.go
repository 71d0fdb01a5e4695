package generated

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"time"

	. "github.com/onsi/ginkgo/v2"
)

// event is a line of the trace.
type event struct {
	// Event is run, set-up, torn-down, tidied, busy (another process holds what TestMain sets up), or fault.
	Event string `json:"event"`
	Node  int    `json:"node"`
	Kind  string `json:"kind"`
	// Spec is the spec that the node runs for: its texts without random parts, and its line.
	Spec        string `json:"spec"`
	Does        string `json:"does"`
	Note        string `json:"note"`
	IsSerial    bool   `json:"is_serial"`
	Pid         int    `json:"pid"`
	Cluster     string `json:"cluster"`
	IsDiscovery bool   `json:"is_discovery"`
}

var (
	randomPart = regexp.MustCompile(`#\d+`)
	// What the before-suite has to prepare for a spec.
	needsProcess, needsDatabase bool
	isProcessReady              bool
	// hasLeaked makes TestMain exit with 1, as a check for leaks does.
	hasLeaked bool
	// hasRun has the ids of the nodes that have acted in this process.
	hasRun sync.Map
	store  = flag.String("store", "", "what the action fail-with looks at")
	_      = flag.String("kubeconfig", "", "not used")
)

func statePath(name string) string { return filepath.Join(os.Getenv("GENERATED_STATE"), name) }

func exists(name string) bool {
	_, err := os.Stat(statePath(name))
	return err == nil
}

// perCluster names something that each cluster has for itself.
func perCluster(name string) string { return name + "-" + os.Getenv("MULTIBEAM_CLUSTER") }

// record appends to the trace with one write, so that the lines of several processes do not mix.
func record(e event) {
	e.Pid, e.IsDiscovery = os.Getpid(), os.Getenv("MULTIBEAM_DISCOVERY") != ""
	e.Cluster = os.Getenv("MULTIBEAM_CLUSTER")
	line, err := json.Marshal(e)
	must(err)
	file, err := os.OpenFile(statePath("trace"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	must(err)
	defer file.Close()
	_, err = file.Write(append(line, '\n'))
	must(err)
}

// lock takes a lock without waiting. The end of the process releases it too.
func lock(name string, isExclusive bool) (release func(), isFree bool) {
	file, err := os.OpenFile(statePath(name+".lock"), os.O_RDWR|os.O_CREATE, 0o644)
	must(err)
	how := syscall.LOCK_SH
	if isExclusive {
		how = syscall.LOCK_EX
	}
	return func() { file.Close() }, syscall.Flock(int(file.Fd()), how|syscall.LOCK_NB) == nil
}

func (n *node) event(name, note string) event {
	e := event{Event: name, Node: n.ID, Kind: n.Kind, Note: note}
	if report := CurrentSpecReport(); report.LeafNodeType.String() == "It" {
		texts := append(append([]string{}, report.ContainerHierarchyTexts...), report.LeafNodeText)
		text := randomPart.ReplaceAllString(strings.Join(texts, "/"), "")
		e.Spec, e.IsSerial = fmt.Sprintf("%s@%d", text, report.LeafNodeLocation.LineNumber), report.IsSerial
	}
	return e
}

// next says what the node does this time. The count is kept in files, so that it outlives a crash.
func (n *node) next() string {
	if len(n.Does) == 0 {
		return "pass"
	}
	last := len(n.Does) - 1
	for index, does := range n.Does[:last] {
		err := os.Mkdir(statePath(fmt.Sprintf("ran-%d-%d", n.ID, index)), 0o755)
		if !errors.Is(err, fs.ErrExist) {
			must(err)
			return does
		}
	}
	return n.Does[last]
}

func (n *node) run(ctx SpecContext) { n.runWithNote(ctx, "") }

func (n *node) runWithNote(ctx SpecContext, note string) {
	if n.has("Cleans") {
		DeferCleanup(func(SpecContext) { record(n.event("torn-down", "")) })
		record(n.event("set-up", ""))
	}
	e := n.event("run", note)
	e.Does = n.next()
	record(e)
	hasRun.Store(n.ID, true)
	for _, does := range strings.Split(e.Does, "+") {
		act(ctx, does, n.ID)
	}
}

// spec is the body of a spec. It checks that its suite is prepared, and that a serial spec is alone.
func (n *node) spec(ctx SpecContext) {
	if len(n.Does) > 0 && n.Does[0] == "ignore-timeout" {
		// Ginkgo does not wait for this goroutine, so whether it could leave a trace would depend on the clock.
		time.Sleep(time.Hour)
	}
	if (needsProcess && !isProcessReady) || (needsDatabase && !exists(perCluster("database"))) {
		record(n.event("fault", "the spec runs without what the before-suite prepares"))
	}
	release, isFree := lock(perCluster("specs"), CurrentSpecReport().IsSerial)
	defer release()
	if !isFree {
		record(n.event("fault", "a serial spec runs beside another spec"))
	}
	n.run(ctx)
}

func (n *node) prepareProcess(ctx SpecContext) {
	n.run(ctx)
	isProcessReady = true
}

func (n *node) leaveProcess(ctx SpecContext) {
	isProcessReady = false
	n.run(ctx)
}

func (n *node) createDatabase(ctx SpecContext) []byte {
	n.run(ctx)
	must(os.WriteFile(statePath(perCluster("database")), nil, 0o644))
	return []byte(perCluster("database"))
}

func (n *node) openDatabase(ctx SpecContext, name []byte) {
	if string(name) != perCluster("database") {
		record(n.event("fault", fmt.Sprintf("the data of process 1 is %q", name)))
	}
	n.prepareProcess(ctx)
}

func (n *node) removeDatabase(ctx SpecContext) {
	os.Remove(statePath(perCluster("database")))
	n.run(ctx)
}

func act(ctx SpecContext, does string, id int) {
	switch name, value, _ := strings.Cut(does, "="); name {
	case "pass":
	case "slow":
		time.Sleep(30 * time.Millisecond)
	case "wait":
		select {
		case <-ctx.Done():
		case <-time.After(duration(value)):
		}
	case "fail":
		Fail(fmt.Sprintf("node %d fails", id))
	case "say":
		Fail(value)
	case "throw":
		panic(value)
	case "entry":
		AddReportEntry("entry", value)
	case "frame":
		mark, inner, _ := strings.Cut(value, ":")
		inFrame(number(mark), func() { act(ctx, inner, id) })
	case "afterwards":
		DeferCleanup(func(ctx SpecContext) { act(ctx, value, id) })
	case "fail-in", "fail-on", "fail-with":
		given := map[string]string{
			"fail-in": os.Getenv("MULTIBEAM_TARGET"), "fail-on": os.Getenv("MULTIBEAM_CLUSTER"), "fail-with": *store,
		}
		if given[name] == value {
			act(ctx, "fail", id)
		}
	case "on":
		if cluster, there, _ := strings.Cut(value, ":"); cluster == os.Getenv("MULTIBEAM_CLUSTER") {
			act(ctx, there, id)
		}
	case "again":
		if os.Mkdir(statePath(perCluster(fmt.Sprint("done-", id))), 0o755) != nil {
			act(ctx, value, id)
		}
	case "once":
		if os.Mkdir(statePath(perCluster(fmt.Sprint("once-", id))), 0o755) == nil {
			act(ctx, value, id)
		}
	case "stick":
		DeferCleanup(func(SpecContext) {
			must(os.WriteFile(statePath("paused"), nil, 0o644))
			time.Sleep(time.Hour)
		})
		act(ctx, "fail", id)
	case "kill":
		must(syscall.Kill(os.Getpid(), syscall.SIGKILL))
		time.Sleep(time.Hour)
	case "needs":
		if _, isThere := hasRun.Load(number(value)); !isThere {
			act(ctx, "fail", id)
		}
	case "leak":
		hasLeaked = true
	case "race":
		count, done := 0, make(chan bool)
		go func() { count++; done <- true }()
		count++
		<-done
	case "pause":
		must(os.WriteFile(statePath("paused"), nil, 0o644))
		// TestMain has no context.
		for (ctx == nil || ctx.Err() == nil) && !exists("go-on") {
			time.Sleep(5 * time.Millisecond)
		}
	case "tidy":
		select {
		case <-ctx.Done():
		case <-time.After(100 * time.Millisecond):
			record(event{Event: "tidied", Node: id})
		}
	case "request":
		request()
	case "print":
		GinkgoWriter.Println(value)
	case "stdout":
		fmt.Println(value)
	case "tell":
		GinkgoWriter.Println(os.Getenv("GENERATED_TOLD"))
	case "step":
		By(value)
	case "meet":
		must(os.WriteFile(statePath(perCluster("here")), nil, 0o644))
		for _, cluster := range strings.Split(value, ",") {
			for ctx.Err() == nil && !exists("here-"+cluster) {
				time.Sleep(5 * time.Millisecond)
			}
		}
	case "gather":
		gather(fmt.Sprint("gathered-", id), number(value))
	case "skip":
		Skip(fmt.Sprintf("node %d skips", id))
	case "panic":
		panic(fmt.Sprintf("node %d panics", id))
	case "abort":
		AbortSuite(fmt.Sprintf("node %d aborts", id))
	case "hang", "hang-suite":
		<-ctx.Done()
	case "stall":
		// Ginkgo abandons a node after its grace period, and then runs the clean-up.
		DeferCleanup(time.Sleep, time.Hour)
		time.Sleep(time.Hour)
	case "exit":
		os.Exit(number(value))
	case "goroutine":
		go func() { panic(fmt.Sprintf("a goroutine of node %d panics", id)) }()
		time.Sleep(time.Hour)
	default:
		panic("unknown action " + does)
	}
}

// inFrame puts a number into the stack of a call, because a stack shows the arguments that are still in use.
//
//go:noinline
func inFrame(mark int, call func()) int {
	call()
	return mark
}

// gather waits until some clusters have arrived. If they come one after the other, it gives up and records a fault.
func gather(name string, clusters int) {
	must(os.MkdirAll(statePath(filepath.Join(name, perCluster("here"))), 0o755))
	for start := time.Now(); time.Since(start) < 30*time.Second; time.Sleep(5 * time.Millisecond) {
		arrived, err := os.ReadDir(statePath(name))
		must(err)
		if len(arrived) >= clusters || exists(name+"-late") {
			return
		}
	}
	must(os.WriteFile(statePath(name+"-late"), nil, 0o644))
	record(event{Event: "fault", Note: "the clusters do not run a spec at the same time"})
}
