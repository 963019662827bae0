version: "2"

run:
  allow-serial-runners: true # wait for a run in another checkout instead of failing

linters:
  default: standard # errcheck, govet, ineffassign, staticcheck, unused
  enable:
    - bidichk
    - bodyclose
    - containedctx
    - contextcheck
    - copyloopvar
    - depguard
    - errname
    - errorlint
    - exhaustive
    - fatcontext
    - forbidigo
    - funlen
    - gochecknoinits
    - godot
    - gosec
    - misspell
    - modernize
    - nilerr
    - noctx
    - nolintlint
    - revive
    - sloglint
    - thelper
    - unconvert
    - unparam
    - usestdlibvars
    - usetesting
    - wastedassign
  settings:
    depguard:
      rules:
        everywhere:
          deny:
            - { pkg: "log$", desc: use log/slog }
            - { pkg: github.com/pkg/errors, desc: use errors and fmt }
            - { pkg: github.com/stretchr/testify, desc: compare with plain Go }
    errcheck:
      # Errors from closing a reader, or from writing to a client that may have
      # disconnected, cannot be reported anywhere.
      exclude-functions: ["(io.Closer).Close", "(net/http.ResponseWriter).Write"]
    exhaustive:
      default-signifies-exhaustive: true
    forbidigo:
      forbid:
        - { pattern: '^fmt\.Print', msg: log with slog }
        - { pattern: '^(print|println|panic)$', msg: return an error }
        - { pattern: '^os\.(Exit|Getenv)$', msg: only main may }
        - { pattern: '^context\.(Background|TODO)$', msg: take a ctx from the caller }
    funlen:
      lines: 80
      statements: -1
      ignore-comments: true
    gosec:
      # G104 duplicates errcheck. G115: RTP arithmetic wraps on purpose.
      excludes: [G104, G115]
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: blank-imports
        - name: context-as-argument
          arguments:
            - allow-types-before: "*testing.T,testing.TB"
        - name: error-naming
        - name: error-strings
        - name: exported
        - name: package-comments
        - name: receiver-naming
        - name: redefines-builtin-id
        - name: unexported-return
        - name: var-naming
    thelper:
      tb:
        name: false # the parameter is always named t
    sloglint:
      no-mixed-args: true
      static-msg: true
      key-naming-case: snake
  exclusions:
    generated: strict
    rules:
      - text: 'net\.Listen(Packet)? must not be called' # sockets opened at start need no deadline
        linters: [noctx]
      - path: (_test\.go|^main\.go|^gateway/gatewaytest/|^(gateway|internal)/test/|^recording/recordingtest/|^internal/base/objectstore/storetest/|^scripts/|^internal/bench/(naive|paired)/)
        # bodyclose and contextcheck do not see through recorders and helpers.
        linters: [bodyclose, containedctx, contextcheck, forbidigo, funlen, gosec, noctx, unparam]
      # These goroutines outlive the call that starts them and end with the session.
      - path: ^internal/rtc/whipclient/(live_session|reconnector)\.go
        linters: [contextcheck]
      # Components outlive the call that creates them, and room events the call that publishes them.
      - path: ^(gateway/(run|wire)|gateway/internal/node/node)\.go
        linters: [contextcheck]
      - text: deliver->send
        linters: [contextcheck]
      # They use the context of the http.Request that api.Request embeds.
      - text: locateAndAuthorize->catchUp|runStages->checkSecrets
        linters: [contextcheck]
      - path: ^(cluster/|gateway/internal/broadcast/transcode/|gateway/internal/broadcast/hls/packager/|gateway/test/e2e/transcode/|gateway/test/integration/limits/shared_|internal/rtc/session/data_limits).*_test\.go
        # The functions passed to simulate and the like are test bodies, not helpers.
        linters: [thelper]
      - source: (sim\.Run(At)?|inStudio)\(
        linters: [thelper]
      - path: ^(recording|internal/base/(atomicfile|dirlock|objectstore))/
        # The node generates these file names or gets them from the operator.
        text: G304
        linters: [gosec]
      - path: ^conformance/
        # Each check has its own context, and publishers outlive it.
        linters: [contextcheck]
      - path: (_test\.go|^gateway/gatewaytest/|^(gateway|internal)/test/)
        text: \.Close. is not checked
        linters: [errcheck]
      - path: (_test\.go|^gateway/cli/cli\.go|^scripts/|^internal/bench/(naive|paired)/)
        text: fmt\.Fprint
        linters: [errcheck]

formatters:
  enable: [gofumpt, gci]
  settings:
    gci:
      sections: [standard, default, localmodule]

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
