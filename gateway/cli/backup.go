package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/cli/backup"
)

const noVideoNotice = "Video is not in the backup: neither recordings nor DVR."

// backupCmd holds the flags of `sluice backup`.
type backupCmd struct {
	Output string `short:"o" required:"" placeholder:"FILE" env:"-" help:"File to create. It must not exist."`

	gateway.Config `embed:""`
}

func (c *backupCmd) run(ctx context.Context, stdout, stderr io.Writer) error {
	if c.Output == "" || c.Output == "-" {
		return &statusError{statusNotRun, errors.New("--output: want the name of a file")}
	}
	if _, err := os.Stat(initConfig); err == nil && c.File == "" {
		return &statusError{statusNotRun, fmt.Errorf("%s is here, but would not be in the backup: add --config %[1]s", initConfig)}
	}
	summary, err := c.create(ctx)
	if err != nil {
		return fmt.Errorf("no backup was written: %w", err)
	}
	_, err = fmt.Fprintf(stdout, "Wrote %s with the registry (rooms: %d, revocations: %d), the configuration and its key files. Keep it secret.\n%s\n",
		c.Output, summary.Rooms, summary.Revocations, noVideoNotice)
	if err == nil && summary.Diverged {
		_, err = fmt.Fprintln(stderr, "warning: this node has left its cluster, because it has changes that the leader lacks. The leader's own changes are not in this backup, so back up the leader too.")
	}
	return err
}

func (c *backupCmd) create(ctx context.Context) (_ *backup.Summary, err error) {
	if err := checkAbsent(c.Output); err != nil {
		return nil, err
	}
	work, err := os.MkdirTemp("", "sluice-backup-")
	if err != nil { // a container may have no temporary directory
		work, err = os.MkdirTemp(filepath.Dir(c.Output), ".sluice-backup-")
	}
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	path, summary, err := backup.Create(ctx, &c.Config, work)
	if err != nil {
		return nil, err
	}
	archive, err := os.Open(path) //nolint:gosec // in the temporary directory
	if err != nil {
		return nil, err
	}
	defer func() { _ = archive.Close() }() // read-only
	_, err = createComplete(c.Output, 0o600, archive)
	return summary, err
}

// restoreCmd holds the argument of `sluice restore`.
type restoreCmd struct {
	File string `arg:"" placeholder:"FILE" help:"File that sluice backup wrote."`
}

func (c restoreCmd) run(ctx context.Context, stdout, stderr io.Writer) error {
	summary, err := backup.Restore(ctx, c.File, ".")
	if err != nil {
		return fmt.Errorf("nothing was restored: %w", err)
	}
	for _, warning := range restoreWarnings(summary) {
		if _, err := fmt.Fprintln(stderr, "warning:", warning); err != nil {
			return err
		}
	}
	_, err = fmt.Fprintf(stdout, "Restored the backup of %s: the registry (rooms: %d, revocations: %d), %s and its key files.\n%s\n"+
		"To keep video that survived, first move the folders dvr and recordings of the old data directory into the new one.\n"+
		"Keys and tokens that were deleted or revoked since then work again. Enabled sources and destinations will connect.\n\n"+
		"%s\n",
		timestamp(summary.Created), summary.Rooms, summary.Revocations, initConfig, noVideoNotice, startInstructions(summary))
	return err
}

func startInstructions(summary *backup.Summary) string {
	path, err := filepath.Abs(initConfig)
	if err != nil || summary.Config.Data != "." {
		return "Start the node in this directory:\n  sluice --config " + initConfig
	}
	return "This directory is the node's data directory. Start the service or the container with:\n  SLUICE_CONFIG=" + path +
		"\nIts other SLUICE_ variables override that file, so remove those that name files, such as SLUICE_AUTH_TOKEN_FILE."
}

// restoreWarnings says how a restored node differs from the original, and what the two share.
func restoreWarnings(summary *backup.Summary) (warnings []string) {
	cfg := &summary.Config
	for _, move := range summary.Moves {
		warnings = append(warnings, fmt.Sprintf("%s is now %s in this directory. The node no longer uses %s.", move.Setting, move.To, move.From))
	}
	for _, store := range []struct{ setting, url string }{{"dvr-store", cfg.DVRStore}, {"record-store", cfg.RecordStore}, {"analytics-store", cfg.AnalyticsStore}} {
		if strings.Contains(store.url, "://") {
			warnings = append(warnings, store.setting+" is still that of the original, from which this copy cannot be told apart. "+
				"If the original is still in use, give the copy its own prefix before you start it, or it can change and delete the original's data.")
		}
	}
	for _, line := range summary.Suspended {
		warnings = append(warnings, fmt.Sprintf("`%s` is now a comment in %s, because it deletes recordings and may be outdated. Check it, and turn it on again.", line, initConfig))
	}
	if cfg.DVRSize > 0 {
		warnings = append(warnings, "dvr-size is that of the backup. If it was raised since, raise it again.")
	}
	if cfg.Cluster != "" && cfg.Cluster != "off" {
		warnings = append(warnings, "the node is now a new single-node cluster. Check its cluster and join settings. "+rejoinHint)
	}
	if !authenticates(cfg) {
		warnings = append(warnings, "the restored configuration has no authentication.")
	}
	if _, isSet := os.LookupEnv(gateway.EnvPrefix + "_DATA"); isSet && cfg.Data != "." {
		warnings = append(warnings, "SLUICE_DATA is set, and overrides the restored data directory, "+cfg.Data+". Unset it before you start the node.")
	}
	return warnings
}

func authenticates(cfg *gateway.Config) bool {
	return cfg.AuthTokenFile != "" || cfg.AuthKeyFile != "" || cfg.AuthJWKS != "" || cfg.AuthWebhook != ""
}
