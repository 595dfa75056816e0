// SPDX-License-Identifier: Apache-2.0

// Command pause is the first process of every pod: it holds the pod's namespaces, collects the children
// that other containers leave to it when they share its PID namespace, and ends on SIGINT or SIGTERM.
// With -v it prints "pause 3.10 (muster)" and ends. With -l it prints that and continues, so that a test pod has a log.
//
// There is one per pod on every host, so its memory counts: Go's runtime would cost a megabyte. The whole
// program is therefore one function in assembly, which refers to nothing outside itself. Package build
// copies it into an executable of its own, whose entry point it is.
//
// A process with PID 1 gets no signal that it has not asked for, and a blocked one stays pending until
// it is waited for. So the function blocks its signals, and loses none.
package main

func pause()

// main only keeps the linker from discarding the function.
func main() { pause() }
