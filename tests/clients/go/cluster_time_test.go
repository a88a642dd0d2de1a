package clients

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

func shell(t *testing.T, format string, values ...any) {
	t.Helper()
	if output, err := exec.Command("sh", "-ec", fmt.Sprintf(format, values...)).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
}

// startHost runs a server in its own network namespace, with a wrong wall clock.
func startHost(t *testing.T, number int, offset string, entry string) *node {
	holder := exec.Command("sleep", "infinity")
	holder.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	must(t, holder.Start())
	t.Cleanup((&node{process: holder}).kill)
	inside, host := fmt.Sprintf("nsenter --net --target %d", holder.Process.Pid), fmt.Sprint("10.213.0.", number)
	shell(t, "ip link add cable%d master hosts up type veth peer name eth0 netns %d", number, holder.Process.Pid)
	shell(t, "%[1]s ip address add %[2]s/24 dev eth0; %[1]s ip link set eth0 up; %[1]s ip link set lo up", inside, host)
	one := &node{address: host + ":7100", api: host + ":9010"}
	one.arguments = append(strings.Fields(inside), os.Getenv("MERIDIAN"), "server", "--node", fmt.Sprint(number),
		"--zone", fmt.Sprint("z", (number-1)%3+1), "--listen", one.address, "--spanner-listen", one.api, "--http", "off",
		"--data", t.TempDir(), "--insecure", "--allow-faults", "--clock", "cluster:offset="+offset, entry)
	one.start(t)
	t.Cleanup(one.kill)
	return one
}

func TestPorcupineAcceptsAHistoryWithClusterTime(t *testing.T) {
	shell(t, "ip link add hosts up type bridge; ip address add 10.213.0.254/24 dev hosts")
	t.Cleanup(func() { shell(t, "ip link del hosts") })
	// The status warns if the time is a minute from the median of the wall clocks, so that stays near.
	join := "--join=10.213.0.1:7100,10.213.0.2:7100"
	nodes := [3]*node{startHost(t, 1, "20s", "--init"), startHost(t, 2, "0s", join), startHost(t, 3, "-20s", join)}
	awaitHealth(t, nodes[0])
	verdict := judge(t, nodes, func(progress func()) {
		for index, victim := range nodes {
			progress()
			victim.kill()
			progress()
			victim.start(t)
			victim.runSQL(t, fmt.Sprintf(`\clock n%d offset=%ds`, index+1, (1-index)*7200))
			shell(t, "ip link set cable%d down", index+1)
			// The victim's answers expire after four seconds.
			for end := time.Now().Add(5 * time.Second); time.Now().Before(end); {
				progress()
			}
			shell(t, "ip link set cable%d up", index+1)
			awaitHealth(t, victim)
		}
		nodes[0].kill()
		successor := startHost(t, 4, "120s", join)
		until(t, "n1 is replaced", func() bool { return successor.admin("replace-node", "1") == nil })
		awaitHealth(t, successor)
		// Only the new keeper can complete the majority now.
		nodes[1].kill()
		for end := time.Now().Add(6 * time.Second); time.Now().Before(end); {
			progress()
		}
	})
	if verdict != porcupine.Ok {
		t.Errorf("the verdict is %s", verdict)
	}
}
