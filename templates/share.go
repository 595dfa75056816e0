// SPDX-License-Identifier: Apache-2.0

package templates

// SharePort is the TCP port on which hosts serve each other the bundle during a run.
const SharePort = 7446
