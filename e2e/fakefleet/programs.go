// SPDX-License-Identifier: Apache-2.0

package fakefleet

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/image/imagearchive/archivetest"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step/steptest"
	"github.com/muster-project/muster/internal/testutil/sshtest"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/templates"
)

// shell runs a command that muster sends over SSH.
func (m *Machine) shell(c sshtest.Call) int {
	p, exit := m.spawn()
	defer exit()
	var out []byte
	var err error
	argv := split(c.Line)
	serves := slices.Equal(argv, []string{templates.BinDir + "/muster-node", "serve"}) && m.exists(argv[0])
	if !serves {
		out, err = p.Run(p.life, c.Stdin, argv...)
		_, _ = c.Stdout.Write(out) // fails if the client has left
		serves = slices.Contains(argv, "muster-sum") && strings.HasSuffix(string(out), " started\n")
	}
	if serves {
		err = p.serve(c.Stdin, c.Stdout)
	}
	if err == nil {
		return 0
	}
	fmt.Fprintln(c.Stderr, err)
	code := steptest.ExitError(1)
	if !errors.As(err, &code) && errors.Is(err, fs.ErrNotExist) {
		return 127
	}
	return int(code)
}

// split is the inverse of remote.Quote.
func split(line string) []string {
	var words []string
	var word strings.Builder
	quoted, escaped := false, false
	for _, c := range line + " " {
		switch {
		case escaped:
			word.WriteRune(c)
			escaped = false
		case c == '\'':
			quoted = !quoted
		case !quoted && c == '\\':
			escaped = true
		case !quoted && c == ' ':
			words = append(words, word.String())
			word.Reset()
		default:
			word.WriteRune(c)
		}
	}
	return words
}

// Run runs a program of the machine; see host.Exec. One that the model lacks is not installed.
func (p *process) Run(ctx context.Context, stdin io.Reader, argv ...string) ([]byte, error) {
	program, known := map[string]steptest.Program{
		"ctr": p.ctr, "kubectl": p.kubectl, "muster-etcd": p.runMusterEtcd, "systemctl": p.systemctl, "useradd": p.useradd, "userdel": p.userdel,
		"sh": p.sh, "cat": p.cat, "test": p.cat, "nft": nft, "uname": prints("x86_64\n"),
		"kubernetes": checkSettings, "kubelet": checkSettings, "kube-apiserver": checkSettings, "kube-controller-manager": checkSettings, "kube-scheduler": checkSettings,
		"journalctl": prints(""), "modprobe": prints(""), "muster-proxier": prints(""), "systemd-run": testSandbox, "true": prints(""), "touch": prints(""),
	}[path.Base(argv[0])]
	if !known || path.IsAbs(argv[0]) && p.read(argv[0]) == "" {
		return nil, fmt.Errorf("run %s: %w", argv[0], fs.ErrNotExist)
	}
	out, err := program(ctx, stdin, argv)
	if errors.Is(err, errors.ErrUnsupported) {
		_ = p.locked(func() error { p.fleet.violate("%v", err); return nil }) // a process that was killed has no effect
	}
	return []byte(out), err
}

// testSandbox is systemd-run for the test of the sandbox. The model has no other transient units.
func testSandbox(_ context.Context, _ io.Reader, argv []string) (string, error) {
	if argv[len(argv)-1] != "true" {
		return "", fmt.Errorf("run %s: %w", argv[0], fs.ErrNotExist)
	}
	return "", nil
}

func prints(text string) steptest.Program {
	return func(context.Context, io.Reader, []string) (string, error) { return text, nil }
}

// checkSettings is a program of Kubernetes that step.Accepted runs. It accepts all settings, and ends at the
// argument that is wrong on purpose.
func checkSettings(_ context.Context, _ io.Reader, argv []string) (string, error) {
	if message, wrong := map[string]string{
		"--controllers=no-such-controller":     `"no-such-controller" is not in the list of known controllers`,
		"--max-requests-inflight=-1":           "--max-requests-inflight can not be negative value",
		"--audit-log-path=/dev/null/audit.log": "mkdir /dev/null: not a directory",
		"--exit-on-lock-contention":            "no lock file specified",
	}[argv[len(argv)-1]]; wrong {
		return "", fmt.Errorf("%w: %s", steptest.ExitError(1), message)
	}
	return "", nil
}

// nft has no tables.
func nft(_ context.Context, _ io.Reader, argv []string) (string, error) {
	if slices.Contains(argv, "table") {
		return "", steptest.ExitError(1)
	}
	return "", nil
}

func (p *process) cat(_ context.Context, _ io.Reader, argv []string) (string, error) {
	if file := argv[len(argv)-1]; p.exists(file) {
		return p.read(file), nil
	}
	return "", steptest.ExitError(1)
}

// sh knows muster's scripts by their names.
func (p *process) sh(ctx context.Context, stdin io.Reader, argv []string) (string, error) {
	switch argv[min(3, len(argv)-1)] {
	case "muster-sum":
		content, err := p.cat(ctx, nil, argv[:5])
		sum := fmt.Sprintf("%x", sha256.Sum256([]byte(content)))
		if strings.Contains(argv[6], sum) {
			sum += " started" // by Machine.shell
		}
		return sum + "\n", err
	case "muster-upload", "muster-download":
		return p.upload(ctx, stdin, argv)
	}
	return "", fmt.Errorf("a fake host has no shell: %w", fs.ErrNotExist)
}

// upload is the script of ssh.Conn.Upload or Download, whose arguments end with the path, the mode, the size and the sum.
func (p *process) upload(ctx context.Context, stdin io.Reader, argv []string) (string, error) {
	content, err := io.ReadAll(stdin)
	if slices.Contains(argv, "muster-download") && err == nil {
		content, err = p.curl(ctx, string(content))
	}
	if sum := fmt.Sprintf("%x", sha256.Sum256(content)); err != nil || sum != argv[len(argv)-1] {
		return sum, steptest.ExitError(65)
	}
	to := argv[len(argv)-4]
	return "", p.change(ctx, "upload "+to, func() error { return p.files().WriteFile(to, 0o755, "", strings.NewReader(string(content))) })
}

var curlOptions = regexp.MustCompile(`url = "(.*)"\nheader = "Authorization: (.*)"`)

// curl downloads a file from another host. It does not compare the server's key.
func (p *process) curl(ctx context.Context, config string) ([]byte, error) {
	options := curlOptions.FindStringSubmatch(config)
	if options == nil {
		return nil, errors.New("curl: no URL")
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, options[1], nil)
	if err != nil {
		return nil, err
	}
	r.Header.Set("Authorization", options[2])
	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{
		DialContext:     func(ctx context.Context, _, to string) (net.Conn, error) { return p.DialFrom(ctx, p.Address, to) },
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true,
	}}
	answer, err := client.Do(r)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	return io.ReadAll(answer.Body)
}

func (p *process) useradd(ctx context.Context, _ io.Reader, argv []string) (string, error) {
	return "", p.setUser(ctx, argv, true, 9) // useradd(8): the name is in use
}

func (p *process) userdel(ctx context.Context, _ io.Reader, argv []string) (string, error) {
	return "", p.setUser(ctx, argv, false, 6) // userdel(8): no such user
}

func (p *process) setUser(ctx context.Context, argv []string, exists bool, already steptest.ExitError) error {
	name := argv[len(argv)-1]
	return p.change(ctx, argv[0]+" "+name, func() error {
		if p.users[name] == exists {
			return already
		}
		if p.users[name] = true; !exists {
			delete(p.users, name)
		}
		return nil
	})
}

// Images returns the images that a machine has from the inventory's archives.
func (m *Machine) Images() archivetest.Ctr {
	return archivetest.Ctr(path.Join(m.Root, facts.ContainerdDir))
}

// ctr lists and imports images. Each is a file below containerd's directory.
func (p *process) ctr(ctx context.Context, stdin io.Reader, argv []string) (string, error) {
	file := func(ref string) string { return facts.ContainerdDir + "/" + url.PathEscape(ref) }
	if state, err := p.State(ctx, templates.ContainerdService); err != nil || !state.Active {
		return "", fmt.Errorf("containerd does not answer: %w", steptest.ExitError(1))
	}
	if slices.Contains(argv, "check") || slices.Contains(argv, "label") || slices.Contains(argv, "--platform") {
		return p.Images().Run(stdin, argv)
	}
	if slices.Contains(argv, "ls") {
		entries, _ := os.ReadDir(path.Join(p.Root, facts.ContainerdDir)) // it exists after the first import
		var listed []string
		for _, e := range entries {
			ref, _, _ := strings.Cut(p.read(facts.ContainerdDir+"/"+e.Name()), "\n")
			listed = append(listed, ref)
		}
		return strings.Join(listed, "\n"), nil
	}
	archive, err := io.ReadAll(stdin)
	if err != nil {
		return "", err
	}
	ref, _, _ := strings.Cut(string(archive), "\n")
	return "", p.change(ctx, "import "+ref, func() error { return p.write(file(ref), 0o644, string(archive)) })
}

// kubectl knows `get --raw` and `create --raw`.
func (p *process) kubectl(ctx context.Context, stdin io.Reader, argv []string) (string, error) {
	if !slices.Contains(argv, "--raw") {
		return "", fmt.Errorf("kubectl on a fake host knows only get --raw: %w", errors.ErrUnsupported)
	}
	call := kube.Call{Method: http.MethodGet, Path: argv[len(argv)-1]}
	if slices.Contains(argv, "create") {
		object, err := io.ReadAll(stdin)
		if err != nil {
			return "", err
		}
		call = kube.Call{Method: http.MethodPost, Path: call.Path, ContentType: "application/json", Body: object}
	}
	body, err := p.Call(ctx, phases.Cluster{}.AsAdmin(), call)
	return string(body), err
}

func (p *process) runMusterEtcd(_ context.Context, _ io.Reader, argv []string) (string, error) {
	args := slices.DeleteFunc(slices.Clone(argv[1:]), func(arg string) bool {
		return slices.Contains([]string{"--config", templates.EtcdConfigPath, "-o", "json"}, arg)
	})
	var report any
	err := p.locked(func() (err error) {
		if up, all := p.fleet.voters(); args[0] == "members" && argv[1] == "--config" { // the operator has no such argument
			p.lane.spared = up-1 > all/2
		}
		report, err = p.musterEtcd(args)
		return err
	})
	if err != nil {
		return "", err
	}
	text, err := json.Marshal(report)
	return string(text), err
}

func (p *process) systemctl(ctx context.Context, _ io.Reader, argv []string) (string, error) {
	switch argv[1] {
	case "daemon-reload", "show": // of restarts, which the model lacks
		return "", nil
	case "restart":
		if argv[2] != templates.BackupService {
			return "", p.restart(ctx, argv[2:]...)
		}
	case "reboot":
		time.AfterFunc(100*time.Millisecond, p.reboot)
		return "", nil
	case "is-active":
		var out strings.Builder
		for _, name := range argv[2:] {
			state, _ := p.State(ctx, name) // a process that was killed prints nothing
			out.WriteString(map[bool]string{true: "active\n", false: "inactive\n"}[state.Active])
		}
		return out.String(), nil
	}
	if slices.Equal(argv[1:], []string{"start", templates.ReplicaService}) { // the model has no transfers of backups
		return "", steptest.ExitError(1)
	}
	if len(argv) != 3 || argv[1] != "start" && argv[1] != "restart" || argv[2] != templates.BackupService {
		return "", fmt.Errorf("systemctl %s on a fake host: %w", argv[1], errors.ErrUnsupported)
	}
	return "", p.change(ctx, "backup", func() error {
		if !p.fleet.quorum() {
			return steptest.ExitError(1)
		}
		return p.createBackup()
	})
}
