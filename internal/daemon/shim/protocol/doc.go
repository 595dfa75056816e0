// SPDX-License-Identifier: Apache-2.0

// Package protocol has the messages between the supervisor of a shim and its
// worker.
//
// The supervisor outlives the worker: it is the parent of every process, holds
// every connection and file, and has no logic for containers. The worker has all
// of that logic, and may end at any time. Therefore
//
//   - a call stays with the supervisor until it has a response, and is sent to the
//     next worker if it has none;
//   - the supervisor remembers the result of each external action of a call (a
//     program run, a signal sent) under the call's number, so that the next worker,
//     which repeats the call, gets the result and not a second run;
//   - all changes of a call are one Commit: the container's record, the events and
//     the response. It is applied completely or not at all.
//
// # How a container is created
//
// The address of the service comes from the shim's program, which containerd runs
// with the action start (launch.Start). containerd connects to it and calls Create:
//
//	containerd          supervisor                      worker                        OCI runtime
//	    |                    |                            |                                |
//	    |-- Create --------->| read, receive              |                                |
//	    |                    |   keeps the request        |                                |
//	    |                    |-- Call ------------------->| worker.Client.Serve            |
//	    |                    |                            | task.Service.Call, create      |
//	    |                    |                            |   reads config.json            |
//	    |                    |                            | build                          |
//	    |                    |                            |   mounts the root file system  |
//	    |                    |                            | launch                         |
//	    |                    |                            |   creates pipes                |
//	    |                    |<------- Command + files ---|                                |
//	    |                    | Remote.handle, runOnce     |                                |
//	    |                    |   holds the pipes          |                                |
//	    |                    |   execute ------------------------------- runc create ----->|
//	    |                    |                            |                                | starts init, which
//	    |                    |<-------------------------------------------- exit code 0 ---| waits at exec.fifo
//	    |                    |-- Result + files --------->|                                |
//	    |                    |                            |   reads the process ID         |
//	    |                    |                            |   copies output from now on    |
//	    |                    |                            | conclude                       |
//	    |                    |<------------------ Commit -|                                |
//	    |                    | commit                     |                                |
//	    |                    |   keeps the record         |                                |
//	    |<-- TaskCreate -----|   queues the event         |                                |
//	    |<-- response: PID --|                            |                                |
//
// Start then is an ExecFifo message: the supervisor opens exec.fifo, and init
// executes the container's program. If the worker ends in between, the next one
// gets the Call again, with Again set, and the Result without a second run.
//
// In a pod's own shim both parts are in one process: the task service calls the
// supervisor's methods directly, and there are no messages.
package protocol
