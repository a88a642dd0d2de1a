package clients

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// The one-way times from each node to the others. The network is the test's own, so its ports are free.
var delays = [3]string{"n2=10ms,n3=25ms", "n1=10ms,n3=30ms", "n1=25ms,n2=30ms"}

// A node is one of three `meridian server` processes.
type node struct {
	arguments []string
	address   string
	api       string
	process   *exec.Cmd
}

// startCluster runs three servers with these clocks, until the test ends.
func startCluster(t *testing.T, clocks [3]string) (nodes [3]*node) {
	folder := t.TempDir()
	for index := range nodes {
		number := fmt.Sprint(index + 1)
		one := &node{address: "127.0.0.1:710" + number, api: "127.0.0.1:900" + number}
		one.arguments = []string{
			os.Getenv("MERIDIAN"), "--delays", delays[index], "server", "--node", number, "--zone", "z" + number,
			"--listen", one.address, "--spanner-listen", one.api, "--http", "off",
			"--data", filepath.Join(folder, number), "--clock", clocks[index], "--join", "127.0.0.1:7101",
		}
		if index == 0 {
			one.arguments = append(one.arguments[:len(one.arguments)-2], "--init")
		}
		one.start(t)
		t.Cleanup(one.kill)
		nodes[index] = one
	}
	awaitHealth(t, nodes[0])
	return nodes
}

func awaitHealth(t *testing.T, through *node) {
	until(t, "the cluster survives the loss of a node", func() bool { return through.admin("status", "--check") == nil })
}

func (one *node) admin(words ...string) error {
	return exec.Command(os.Getenv("MERIDIAN"), append(append([]string{"admin"}, words...), "--connect", one.address)...).Run()
}

// start returns when the server is ready.
func (one *node) start(t *testing.T) {
	one.process = exec.Command(one.arguments[0], one.arguments[1:]...)
	output, err := one.process.StdoutPipe()
	must(t, err)
	must(t, one.process.Start())
	if line, _ := bufio.NewReader(output).ReadString('\n'); !strings.HasPrefix(line, "ready") {
		t.Fatalf("the server is not ready: %s", strings.Join(one.arguments, " "))
	}
}

// kill ends the server as a crash does. Both calls fail only if it has ended already.
func (one *node) kill() {
	_ = one.process.Process.Kill()
	_ = one.process.Wait()
}

// runSQL runs a script at Meridian's own prompt, and returns its output.
func (one *node) runSQL(t *testing.T, script string) string {
	command := exec.Command(os.Getenv("MERIDIAN"), "sql", "--connect", one.address, "-f", "-")
	command.Stdin = strings.NewReader(script)
	output, err := command.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	return string(output)
}

// until waits for a condition.
func until(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for end := time.Now().Add(3 * time.Minute); !holds(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("waited in vain until %s", what)
		}
	}
}
