# The short list of linters, each for a reason. `make lint` runs it. What a
# person must see in review is not here, and rules of this repository that a
# linter cannot say are tests in internal/rules.
version: "2"

run:
  timeout: 40m # with cold caches it compiles all dependencies
  modules-download-mode: readonly

linters:
  default: none
  enable:
    - bodyclose    # an answer of the API server that is not closed holds its connection
    - depguard     # imports go one way, and each big library has one owner
    - errcheck     # an error nobody looked at is a host nobody knows about
    - errorlint    # errors are classified by type through all wrapping
    - forbidigo    # waits have a condition and a deadline; results go to the streams a command was given
    - govet        # what the compiler should say and does not
    - ineffassign  # a value nobody reads is often a forgotten check
    - nolintlint   # an exception names its linter and its reason
    - revive       # exported things are documented
    - staticcheck  # bugs, and what the standard library has a better way for
    - unused       # dead code lies about what the program does
  settings:
    depguard:
      rules:
        ssh:
          files: ["$all", "!**/remote/ssh/*.go", "!**/remote/ssh/internal/*/*.go", "!**/testutil/sshtest/*.go", "!**/e2e/fakefleet/*.go", "!**/bundle/signature*.go", "!**/credentials/sshsignature/*.go", "!**/lab/*.go", "!**/backup/*.go", "!**/backupcopy/target/*.go", "!**/credentials/sshkey/*.go"]
          deny:
            - pkg: golang.org/x/crypto/ssh
              desc: host keys are checked in one place, remote/ssh
        netlink:
          files: ["$all", "!**/proxier/kernel/*.go", "!**/proxier/takeover/*.go", "!**/proxier/neighbours/*.go", "!**/agent/*.go", "!**/daemon/reconciler/*.go", "!**/lab/*.go", "!**/vip/*.go", "!**/underlay/*.go", "!**/network/netdump/*.go", "!**/testutil/netnstest/*.go", "!**/e2e/bench/proxier/*.go", "!**/e2e/bench/addons/*.go", "!**/e2e/bench/labcluster/*.go"]
          deny:
            - pkg: github.com/vishvananda/netlink
              desc: the proxier talks to the kernel in proxier/kernel, takeover and neighbours only; the agent reads it for its snapshot, its reconciler repairs the pod network, and underlay adds pods to the network of the machines
            - pkg: github.com/google/nftables
              desc: the proxier talks to the kernel in proxier/kernel, takeover and neighbours only, the agent in its reconciler
            - pkg: github.com/mdlayher/netlink
              desc: the proxier talks to the kernel in proxier/kernel and takeover only, the agent in its reconciler
        client-go:
          files: ["$all", "!$test", "!**/proxier/daemon/*.go", "!**/e2e/bench/proxier/*.go", "!**/e2e/bench/addons/*.go", "!**/e2e/bench/labcluster/*.go", "!**/e2e/bench/hollow/*.go", "!**/e2e/bench/move/*.go", "!**/e2e/outage/*.go"]
          deny:
            - pkg: k8s.io/client-go
              desc: it makes programs slow to start; kube.API asks the API server
        proxier:
          files: ["**/proxier/**/*.go", "!**/phases/**/*.go"]
          deny:
            - pkg: github.com/muster-project/muster/plan
              desc: the proxier is a library of its own
            - pkg: github.com/muster-project/muster/phases
              desc: the proxier is a library of its own
    errcheck:
      exclude-functions:
        # Progress and results for a person: nobody is left to tell when the
        # terminal is gone.
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
        # Removing what may be gone changes nothing.
        - os.Remove
        - os.RemoveAll
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^time\.Sleep$
          msg: wait for a condition, with a deadline and the context
        - pattern: ^fmt\.Print(f|ln)?$
          msg: results go to the streams the command was given
        - pattern: ^os\.Exit$
          msg: only main ends the program; run returns
    nolintlint:
      require-explanation: true
      require-specific: true
      allow-unused: true # why an error does not matter may be said where nobody asks
    revive:
      rules:
        - name: exported
          arguments: [disableStutteringCheck]
        - name: package-comments
    staticcheck:
      # ST1000, ST1020-22 are revive's; QF are suggestions.
      checks: [all, -ST1000, -ST1003, -ST1020, -ST1021, -ST1022, -QF*]
  exclusions:
    rules:
      # Closing what was only read, or what is given up, changes nothing. What
      # was written is closed with a look at the error: that is for review.
      - text: Error return value of .*[cC]lose. is not checked
        linters: [errcheck]
      # The contract of these stands on the interfaces of package step, once.
      - path: ^internal/step/
        text: (Touches|Within|Depends|OnNodes|UnitNames|Requests|Reset|Changes|UndoOn|Reviewed|ReadsClock|Describe|Edits|HandsOver) should have comment
        linters: [revive]
      - path: (_test\.go|test/[^/]*\.go)$
        linters: [bodyclose, forbidigo]
      - path: (^|/)main\.go$
        text: os\.Exit
        linters: [forbidigo]

formatters:
  enable: [gofmt]

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
