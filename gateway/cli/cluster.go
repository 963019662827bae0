package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/cluster/link"
	"github.com/sluicemedia/sluice/gateway/internal/node"
)

// clusterCmd holds the subcommands of `sluice cluster`.
type clusterCmd struct {
	Status struct {
		apiClient `embed:""`
	} `cmd:"" help:"Show the leader and the state of every node." exit:"0 success, 1 no quorum, 2 could not run"`
	Drain   drainCmd `cmd:"" help:"Move a node's rooms and sessions to the other nodes."`
	Undrain struct {
		apiClient `embed:""`
		Node      string `arg:"" help:"Name of the node."`
	} `cmd:"" help:"Cancel a drain and return the node to service."`
	Remove struct {
		apiClient `embed:""`
		Node      string `arg:"" help:"Name of the node."`
		Force     bool   `env:"-" help:"Remove the node even if it is still running. Its sessions are cut off."`
	} `cmd:"" help:"Permanently remove a node from the cluster."`
	Init struct {
		Out       string `default:"cluster-ca.pem" placeholder:"FILE" env:"-" help:"File to create."`
		Name      string `placeholder:"NAME" env:"-" help:"Name of the cluster. Empty: generated."`
		IfMissing bool   `env:"-" help:"Do nothing if the file exists, for scripts that run at every start."`
	} `cmd:"" help:"Create the certificate and private key of the CA with which nodes authenticate each other."`
	Token struct {
		ClusterCA string        `name:"cluster-ca" required:"" placeholder:"FILE" env:"-" help:"File created by sluice cluster init."`
		Node      string        `placeholder:"NAME" env:"-" help:"Name of the node that may use the token. Empty: any node."`
		TTL       time.Duration `name:"ttl" default:"15m" env:"-" help:"Lifetime of the token, at most 24h."`
	} `cmd:"" help:"Create and print a join token for new nodes (--cluster-token-file)."`
	Recover struct {
		Data      string `required:"" placeholder:"DIR" env:"-" help:"The --data directory of the node, which must be stopped."`
		Confirmed bool   `name:"yes-i-lost-the-majority" env:"-" help:"Confirm that a majority of the voters is permanently lost. Changes that were not replicated to this node are lost too."`
		Snapshot  string `placeholder:"FILE" env:"-" help:"Backup to restore (GET /v1/cluster/snapshot). --data must not contain a registry."`
	} `cmd:"" help:"Create a single-node cluster from a node's data or a backup, after a majority of the voters is permanently lost. The other nodes then join without the folder registry in their --data."`
}

// maxJoinTokenTTL limits how long a forgotten join token can admit nodes.
const maxJoinTokenTTL = 24 * time.Hour

// runCluster runs a subcommand of `sluice cluster`. The exit status is 1 if the cluster
// rejects the request, and 2 if it is unreachable or the command line is invalid.
func runCluster(ctx context.Context, name string, c *clusterCmd, stdout io.Writer) error {
	switch name {
	case "cluster init":
		if _, err := os.Stat(c.Init.Out); err == nil && c.Init.IfMissing {
			return nil
		}
		return initCluster(c.Init.Out, c.Init.Name, stdout)
	case "cluster token":
		return printJoinToken(c, stdout)
	case "cluster status":
		return c.Status.status(ctx, stdout)
	case "cluster drain <node>":
		return c.Drain.run(ctx, stdout)
	case "cluster undrain <node>":
		if _, err := c.Undrain.call(ctx, "POST", nodePath(c.Undrain.Node, "undrain"), nil); err != nil {
			return err
		}
		return c.Undrain.printStatus(stdout, "%s is back in service", c.Undrain.Node)
	case "cluster remove <node>":
		path := nodePath(c.Remove.Node, "")
		if c.Remove.Force {
			path += "?force=1"
		}
		if err := removeNode(ctx, &c.Remove.apiClient, path); err != nil {
			return err
		}
		return c.Remove.printStatus(stdout, "%s was removed from the cluster. Video that is only on its disk is unavailable; start it with the same --data to rejoin", c.Remove.Node)
	case "cluster recover":
		if c.Recover.Snapshot != "" {
			return restoreCluster(c.Recover.Data, c.Recover.Snapshot, stdout)
		}
		return recoverCluster(c.Recover.Data, c.Recover.Confirmed, stdout)
	default:
		return fmt.Errorf("%s: no such command", name)
	}
}

func nodePath(node, action string) string {
	path := "/v1/nodes/" + url.PathEscape(node)
	if action != "" {
		path += "/" + action
	}
	return path
}

// deadNodeTimeout is the longest time until a stopped node is declared dead.
const deadNodeTimeout = 3 * time.Second

// removeNode removes a node from the cluster. It retries a rejected request for
// deadNodeTimeout, because a node that has just stopped is not yet declared dead.
func removeNode(ctx context.Context, api *apiClient, path string) error {
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	for start := time.Now(); ; {
		_, err := api.call(ctx, "DELETE", path, nil)
		if status, ok := errors.AsType[*statusError](err); !ok || status.status != statusFailed || time.Since(start) > deadNodeTimeout {
			return err
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return err
		}
	}
}

// initCluster creates the cluster's CA file. It never overwrites an existing file,
// because nodes that trust the old CA would reject certificates from the new one.
func initCluster(out, name string, stdout io.Writer) error {
	text, err := link.NewAuthority(name)
	if err != nil {
		return &statusError{statusNotRun, err}
	}
	f, err := os.OpenFile(out, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600) //nolint:gosec // the operator names the file
	if err != nil {
		return &statusError{statusNotRun, fmt.Errorf("--out: %w", err)}
	}
	_, err = f.Write(text)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return errors.Join(err, os.Remove(out))
	}
	_, err = fmt.Fprintf(stdout, "%s: this file can impersonate any node of the cluster. Pass it to all nodes with --cluster-ca, or to some of them\n"+
		"and give the others tokens from sluice cluster token --cluster-ca %s.\n", out, out)
	return err
}

// printJoinToken creates a join token and prints it without any other output.
func printJoinToken(c *clusterCmd, stdout io.Writer) error {
	if c.Token.TTL < time.Second || c.Token.TTL > maxJoinTokenTTL {
		return &statusError{statusNotRun, fmt.Errorf("--ttl %v: want 1s to %v", c.Token.TTL, maxJoinTokenTTL)}
	}
	authority, err := link.ReadAuthority(c.Token.ClusterCA)
	if err != nil {
		return &statusError{statusNotRun, fmt.Errorf("--cluster-ca: %w", err)}
	}
	token, _, err := authority.Token(c.Token.Node, c.Token.TTL)
	if err != nil {
		return &statusError{statusNotRun, fmt.Errorf("--node: %w", err)}
	}
	_, err = fmt.Fprintln(stdout, token)
	return err
}

// recoverCluster turns the registry of a stopped node into a single-node cluster.
func recoverCluster(data string, confirmed bool, stdout io.Writer) error {
	if !confirmed {
		return &statusError{statusNotRun, errors.New("this creates a new cluster, which the remaining nodes must join without their registry. " +
			"If most voters can come back, start them instead. Otherwise pass --yes-i-lost-the-majority")}
	}
	dir := filepath.Join(data, "registry") // must match the path that gateway uses
	if _, err := os.Stat(dir); err != nil {
		return &statusError{statusNotRun, fmt.Errorf("--data: there is no registry in %s: use the --data that the node was run with (%w)", data, err)}
	}
	if err := cluster.Recover(dir); err != nil {
		return err
	}
	return printRecoveryHint(stdout)
}

const snapshotNotice = "A snapshot has no configuration or key files. The node starts once you put them back and pass --config,\n" +
	"or with --open if it had no authentication."

// restoreCluster creates a registry from a backup.
func restoreCluster(data, backup string, stdout io.Writer) error {
	f, err := os.Open(backup) //nolint:gosec // the operator names the file
	if err != nil {
		return &statusError{statusNotRun, fmt.Errorf("--snapshot: %w", err)}
	}
	defer func() { _ = f.Close() }() // read-only
	restored, err := cluster.RestoreBackup(filepath.Join(data, "registry"), f)
	switch {
	case errors.Is(err, cluster.ErrConflict):
		return &statusError{statusNotRun, fmt.Errorf("--data: %w; move the folder registry out of it, or omit --snapshot to recover from the existing data", err)}
	case errors.Is(err, cluster.ErrDamaged):
		return fmt.Errorf("%w. For a file of sluice backup, use sluice restore", err)
	case err != nil:
		return err
	}
	// A snapshot does not say whether its node had authentication.
	if err := node.MarkSecured(data); err != nil {
		return err
	}
	checksum := "Checksum verified."
	if !restored.Verified {
		checksum = "The backup has no checksum, so a changed value would go unnoticed."
	}
	if _, err := fmt.Fprintf(stdout, "Restored rooms: %d, revocations: %d. %s\n%s\n", restored.Rooms, restored.Revocations, checksum, snapshotNotice); err != nil {
		return err
	}
	return printRecoveryHint(stdout)
}

const rejoinHint = "On each other node, move the folder registry out of --data, and start it with --join. Keep the rest of --data, which holds its video."

func printRecoveryHint(stdout io.Writer) error {
	_, err := fmt.Fprintln(stdout, "The node is now a single-node cluster. Start it. "+rejoinHint)
	return err
}
