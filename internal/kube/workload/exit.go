// SPDX-License-Identifier: Apache-2.0

package workload

import "fmt"

// signals are those that end containers, by their numbers on Linux (signal(7)).
var signals = map[int]string{
	1: "SIGHUP", 2: "SIGINT", 3: "SIGQUIT", 4: "SIGILL", 5: "SIGTRAP", 6: "SIGABRT", 7: "SIGBUS", 8: "SIGFPE", 9: "SIGKILL",
	10: "SIGUSR1", 11: "SIGSEGV", 12: "SIGUSR2", 13: "SIGPIPE", 14: "SIGALRM", 15: "SIGTERM", 24: "SIGXCPU", 25: "SIGXFSZ", 31: "SIGSYS",
}

// String returns the exit code with the signal or the reason behind it.
func (e Exit) String() string {
	text := fmt.Sprintf("exit code %d", e.ExitCode)
	if e.Reason != "" && e.Reason != "Error" && e.Reason != "Completed" {
		return text + ", " + e.Reason
	}
	if name, ok := signals[e.ExitCode-128]; ok {
		return text + ", " + name
	}
	return text
}

// exits explain exit codes of containers: those that shells and runtimes use, and by 128 plus their
// number the signals that are most often sent to programs.
var exits = map[int]Cause{
	0: {Says: "the program has ended without an error", Remedy: "nothing, if the program is meant to exit. If it should keep running, check its arguments and its log: `kubectl logs POD --previous`"},
	1: {Says: "the program has reported an error", Remedy: "`kubectl logs POD --previous` shows its last log lines"},
	2: {Says: "the program has reported an error, often a wrong argument or option", Remedy: "`kubectl logs POD --previous` shows its last log lines"},
	126: {Says: "the command of the container cannot be executed: the file is not executable, or was built for another processor",
		Remedy: "set the file's mode in the image (`chmod +x`), or use an image for the architecture of the node"},
	127:     {Says: "the program in the command does not exist in the image", Remedy: "correct `command` in the pod; an image without a shell cannot run scripts"},
	128:     {Says: "the runtime could not start the command", Remedy: "`kubectl describe pod POD` has the reason in the last state of the container"},
	128 + 4: {Says: "SIGILL: the processor does not have an instruction that the program uses", Remedy: "use an image that is built for older processors, or a node with a newer one"},
	128 + 6: {Says: "SIGABRT: the program aborted after an internal error", Remedy: "`kubectl logs POD --previous` shows its last log lines"},
	128 + 7: {Says: "SIGBUS: the program has used memory that the kernel could not provide, such as a file in a full /dev/shm",
		Remedy: "mount an emptyDir with `medium: Memory` at /dev/shm, and give it a larger sizeLimit"},
	128 + 9: {Says: "SIGKILL: the kernel has ended the program because it used more memory than its limit, or the kubelet because it did not end in time",
		Remedy: "`kubectl describe pod POD` tells them apart. With the reason OOMKilled, raise resources.limits.memory or let the program use less. Otherwise the program has to end on SIGTERM " +
			"within terminationGracePeriodSeconds, or its liveness probe fails: the events name it"},
	128 + 11: {Says: "SIGSEGV: the program made an invalid memory access, which is a bug in the program or in a library",
		Remedy: "use another version of the image; `kubectl logs POD --previous` may show where"},
	128 + 13: {Says: "SIGPIPE: the program has written to a connection or program that was closed", Remedy: "`kubectl logs POD --previous` shows its last log lines"},
	128 + 15: {Says: "SIGTERM: the program was asked to end, and did", Remedy: "nothing, if the pod was deleted, updated or moved. Otherwise its liveness probe fails: `kubectl describe pod POD` has the events"},
	128 + 31: {Says: "SIGSYS: the program made a system call that its seccomp profile forbids", Remedy: "set another seccompProfile in the pod's securityContext"},
	255:      {Says: "the program has reported an error, or the runtime has lost it", Remedy: "`kubectl logs POD --previous` shows its last log lines"},
}

// ExplainExit returns what an exit code of a container means.
func ExplainExit(code int) Cause {
	if c, ok := exits[code]; ok {
		return c
	}
	if name, ok := signals[code-128]; ok {
		return Cause{Says: name + ": the program was ended by this signal", Remedy: "`kubectl logs POD --previous` shows its last log lines"}
	}
	return Cause{Says: "the program itself chose this exit code", Remedy: "see its documentation; `kubectl logs POD --previous` shows its last log lines"}
}
