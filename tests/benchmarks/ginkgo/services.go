package main

import (
	"fmt"
	"math"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"
)

// services is multibeam with three aggregators, two coordinators, and a worker for each cluster, all
// on loopback with mutual TLS. They are up before the time is taken.
type services struct{ o options }

func (services) name() string { return "multibeam on replicated services" }

func (services) clusters() int { return math.MaxInt }

func (v services) run(dir string, s scenario, seed int) (sample, error) {
	trace := filepath.Join(dir, "trace")
	site := site{program: v.o.multibeam, dir: dir, environment: v.o.environment(s, trace)}
	defer site.stop()
	endpoints, err := site.start(s)
	if err != nil {
		return sample{}, err
	}
	if err := v.o.writeRunFile(dir, s); err != nil {
		return sample{}, err
	}
	run := []string{"run", "-f", "run.yaml", "--plain", fmt.Sprintf("--seed=%d", seed)}
	return measure(site.command("user-bench", append(run, endpoints...)...), trace, nil)
}

// site is the running services.
type site struct {
	program, dir string
	environment  []string
	running      []*exec.Cmd
}

// start brings the services up, and returns the flags with which a user reaches them.
func (s *site) start(of scenario) ([]string, error) {
	setup := [][]string{{"ca"}, {"issue", "aggregator", "--host", "127.0.0.1"},
		{"issue", "coordinator", "--host", "127.0.0.1"}, {"issue", "user", "--name", "bench"}}
	var clusters []string
	for i := range of.clusters {
		clusters = append(clusters, fmt.Sprintf("bench-%d", i+1))
		setup = append(setup, []string{"issue", "worker", "--name", clusters[i]})
	}
	for _, args := range setup {
		if output, err := s.command("", append([]string{"pki"}, args...)...).CombinedOutput(); err != nil {
			return nil, fmt.Errorf("pki: %w\n%s", err, output)
		}
	}
	addresses, err := freeAddresses(5)
	if err != nil {
		return nil, err
	}
	var members, aggregators, coordinators, endpoints []string
	for i, address := range addresses[:3] {
		members = append(members, fmt.Sprintf("--member=%d=https://%s", i+1, address))
		aggregators = append(aggregators, "--aggregator=https://"+address)
	}
	var all []*exec.Cmd
	for i, address := range addresses[:3] {
		own := []string{"aggregator", "--node", strconv.Itoa(i + 1), "--data", fmt.Sprintf("ledger-%d", i), "--listen", address}
		all = append(all, s.command("aggregator-default", append(own, members...)...))
	}
	for i, address := range addresses[3:] {
		own := []string{"coordinator", "--name", fmt.Sprintf("coordinator-%d", i), "--listen", address}
		all = append(all, s.command("coordinator-default", append(own, aggregators...)...))
		coordinators = append(coordinators, "--coordinator=https://"+address)
		endpoints = append(endpoints, "--endpoint=https://"+address)
	}
	for _, name := range clusters {
		own := []string{"worker", "--cluster", name, "--data", name, "--processes", strconv.Itoa(of.processes)}
		all = append(all, s.command("worker-"+name, append(append(own, aggregators...), coordinators...)...))
	}
	log, err := os.Create(filepath.Join(s.dir, "services.log"))
	if err != nil {
		return nil, err
	}
	defer log.Close()
	for _, service := range all {
		service.Stderr = log
		if err := service.Start(); err != nil {
			return nil, err
		}
		s.running = append(s.running, service)
	}
	if output, err := s.command("user-bench", append([]string{"runs"}, endpoints...)...).CombinedOutput(); err != nil {
		logged, _ := os.ReadFile(log.Name())
		return nil, fmt.Errorf("the services do not answer: %w\n%s%s", err, output, tail(string(logged)))
	}
	// Workers that came before the active coordinator are still waiting for their next try.
	time.Sleep(10 * time.Second)
	return endpoints, nil
}

// command is a command of multibeam with the certificate of a holder, if one is named.
func (s *site) command(holder string, args ...string) *exec.Cmd {
	if holder != "" {
		args = append(args, "--ca=pki/ca.pem", "--cert=pki/"+holder+".pem", "--key=pki/"+holder+".key")
	}
	command := exec.Command(s.program, args...)
	command.Dir = s.dir
	command.Env = append(append(os.Environ(), s.environment...), "XDG_CACHE_HOME="+filepath.Join(s.dir, "cache"))
	return command
}

func (s *site) stop() {
	for _, service := range s.running {
		// It may have ended already, and its status says nothing after a kill.
		_ = service.Process.Kill()
		_ = service.Wait()
	}
}

func freeAddresses(count int) ([]string, error) {
	var addresses []string
	for range count {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer listener.Close()
		addresses = append(addresses, listener.Addr().String())
	}
	return addresses, nil
}
