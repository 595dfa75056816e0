// SPDX-License-Identifier: Apache-2.0

package api

// Type URLs of messages in an Any.
const (
	RuncOptionsURL       = "containerd.runc.v1.Options"
	RuntimeOptionsURL    = "runtimeoptions.v1.Options"
	ProcessDetailsURL    = "containerd.runc.v1.ProcessDetails"
	MountCapabilitiesURL = "containerd.types.MountCapabilities"
	FeaturesURL          = "types.containerd.io/opencontainers/runtime-spec/1/features/Features"
)

// RuncOptions is containerd.runc.v1.Options. The field names are the keys of the
// options table in containerd's configuration.
type RuncOptions struct {
	NoPivotRoot   bool   `json:"NoPivotRoot"`
	NoNewKeyring  bool   `json:"NoNewKeyring"`
	ShimCgroup    string `json:"ShimCgroup"` // cgroup for the process of a pod's shim
	IoUid         uint32 `json:"IoUid"`      //nolint:revive // the key in the configuration //nolint:revive
	IoGid         uint32 `json:"IoGid"`      //nolint:revive // the key in the configuration //nolint:revive
	BinaryName    string `json:"BinaryName"` // the OCI runtime: a path, or a name in PATH
	Root          string `json:"Root"`       // directory of the OCI runtime's state
	SystemdCgroup bool   `json:"SystemdCgroup"`
	CriuImagePath string `json:"CriuImagePath"`
	CriuWorkPath  string `json:"CriuWorkPath"`
}

// Fields is the message's table.
func (m *RuncOptions) Fields() []any {
	return []any{
		&m.NoPivotRoot, &m.NoNewKeyring, &m.ShimCgroup, &m.IoUid, &m.IoGid, &m.BinaryName, &m.Root, nil,
		&m.SystemdCgroup, &m.CriuImagePath, &m.CriuWorkPath,
	}
}

// RuntimeOptions is runtimeoptions.v1.Options, in which containerd passes the
// options of a runtime type that it does not know.
type RuntimeOptions struct {
	TypeURL    string
	ConfigPath string
	ConfigBody []byte // TOML, the options table
}

// Fields is the message's table.
func (m *RuntimeOptions) Fields() []any {
	return []any{&m.TypeURL, &m.ConfigPath, &m.ConfigBody}
}

// CheckpointOptions is containerd.runc.v1.CheckpointOptions.
type CheckpointOptions struct {
	Exit                bool
	OpenTCP             bool
	ExternalUnixSockets bool
	Terminal            bool
	FileLocks           bool
	EmptyNamespaces     []string
	CgroupsMode         string
	ImagePath           string
	WorkPath            string
	ParentPath          string
}

// Fields is the message's table.
func (m *CheckpointOptions) Fields() []any {
	return []any{
		&m.Exit, &m.OpenTCP, &m.ExternalUnixSockets, &m.Terminal, &m.FileLocks, &m.EmptyNamespaces,
		&m.CgroupsMode, &m.ImagePath, &m.WorkPath, &m.ParentPath,
	}
}

// ProcessDetails has the ID of the Exec that started a process.
type ProcessDetails struct{ ExecID string }

// Fields is the message's table.
func (m *ProcessDetails) Fields() []any { return []any{&m.ExecID} }
