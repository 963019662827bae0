package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/cluster/link"
)

// clustering is the command line of `sluice cluster`.
type clustering struct {
	Status struct {
		nodeAPI `embed:""`
	} `cmd:"" help:"Tell who leads, and how every node is. Exit status 1: no majority of the voters is there."`
	Drain   draining `cmd:"" help:"Send everything that a node serves to the others."`
	Undrain struct {
		nodeAPI `embed:""`
		Node    string `arg:"" help:"Name of the node."`
	} `cmd:"" help:"Let a node serve again."`
	Remove struct {
		nodeAPI `embed:""`
		Node    string `arg:"" help:"Name of the node."`
		Force   bool   `env:"-" help:"Also when it is neither drained nor dead: what it serves is cut off."`
	} `cmd:"" help:"Take a node that does not come back out of the cluster."`
	Init struct {
		Out       string `default:"cluster-ca.pem" placeholder:"FILE" env:"-" help:"File to make."`
		Name      string `placeholder:"NAME" env:"-" help:"Name of the cluster. Empty: one is made up."`
		IfMissing bool   `env:"-" help:"Do nothing when there is such a file: for scripts that run at every start."`
	} `cmd:"" help:"Make the authority that the nodes of a cluster know each other by: certificate and private key."`
	Token struct {
		ClusterCA string        `name:"cluster-ca" required:"" placeholder:"FILE" env:"-" help:"File that sluice cluster init made."`
		Node      string        `placeholder:"NAME" env:"-" help:"The node that it is for. Empty: any."`
		TTL       time.Duration `name:"ttl" default:"15m" env:"-" help:"How long it lets nodes in, 24h at most."`
	} `cmd:"" help:"Make a token that lets new nodes in (--cluster-token-file), and print it."`
	Recover struct {
		Data     string `required:"" placeholder:"DIR" env:"-" help:"The --data of the node, which must not run."`
		Sure     bool   `name:"yes-i-lost-the-majority" env:"-" help:"Most of the voters are gone for good. What they decided and this node has not heard of is lost."`
		Snapshot string `placeholder:"FILE" env:"-" help:"A backup (GET /v1/cluster/snapshot) to begin from. --data must have no registry."`
	} `cmd:"" help:"Make a cluster of one node from what it knows, or from a backup, when most voters are lost for good. The others join it with an empty --data."`
}

// maxTokenLife keeps a forgotten token from being a door that stays open.
const maxTokenLife = 24 * time.Hour

// runCluster runs one of `sluice cluster`. The exit status is 1 when the cluster
// says no, and 2 when it could not be asked or something is to be put right on
// the command line.
func runCluster(ctx context.Context, name string, c *clustering, stdout io.Writer) error {
	switch name {
	case "cluster init":
		if _, err := os.Stat(c.Init.Out); err == nil && c.Init.IfMissing {
			return nil
		}
		return initCluster(c.Init.Out, c.Init.Name, stdout)
	case "cluster token":
		return joinToken(c, stdout)
	case "cluster status":
		return c.Status.status(ctx, stdout)
	case "cluster drain <node>":
		return c.Drain.run(ctx, stdout)
	case "cluster undrain <node>":
		if _, err := c.Undrain.ask(ctx, "POST", nodePath(c.Undrain.Node, "undrain"), nil); err != nil {
			return err
		}
		return c.Undrain.done(stdout, "%s serves again", c.Undrain.Node)
	case "cluster remove <node>":
		path := nodePath(c.Remove.Node, "")
		if c.Remove.Force {
			path += "?force=1"
		}
		if err := removeNode(ctx, &c.Remove.nodeAPI, path); err != nil {
			return err
		}
		return c.Remove.done(stdout, "%s belongs to the cluster no more; its --data must not be used again", c.Remove.Node)
	case "cluster recover":
		if c.Recover.Snapshot != "" {
			return restoreCluster(c.Recover.Data, c.Recover.Snapshot, stdout)
		}
		return recoverCluster(c.Recover.Data, c.Recover.Sure, stdout)
	default:
		return fmt.Errorf("%s: no such command", name)
	}
}

// missedAfter is when a node that has ended counts as dead at the latest.
const missedAfter = 3 * time.Second

// removeNode waits a moment for a node that was just stopped to be missed.
func removeNode(ctx context.Context, api *nodeAPI, path string) error {
	look := time.NewTicker(followEvery)
	defer look.Stop()
	for began := time.Now(); ; {
		_, err := api.ask(ctx, "DELETE", path, nil)
		if status, ok := errors.AsType[*statusError](err); !ok || status.status != statusFailed || time.Since(began) > missedAfter {
			return err
		}
		select {
		case <-look.C:
		case <-ctx.Done():
			return err
		}
	}
}

// initCluster makes the authority's file. It never replaces one: the nodes that
// know the old authority would know nobody any more.
func initCluster(out, name string, stdout io.Writer) error {
	text, err := link.NewAuthority(name)
	if err != nil {
		return &statusError{statusNotRun, err}
	}
	f, err := os.OpenFile(out, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600) //nolint:gosec // whoever runs the program names the file
	if err != nil {
		return &statusError{statusNotRun, fmt.Errorf("--out: %w", err)}
	}
	_, err = f.Write(text)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return errors.Join(err, os.Remove(out))
	}
	_, err = fmt.Fprintf(stdout, "%s: whoever has this file can be any node of the cluster. Give it to the nodes with --cluster-ca, or to some of them\n"+
		"and tokens of sluice cluster token --cluster-ca %s to the others.\n", out, out)
	return err
}

// joinToken prints the token alone.
func joinToken(c *clustering, stdout io.Writer) error {
	if c.Token.TTL < time.Second || c.Token.TTL > maxTokenLife {
		return &statusError{statusNotRun, fmt.Errorf("--ttl %v: want 1s to %v", c.Token.TTL, maxTokenLife)}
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

// recoverCluster changes the registry of a node that is stopped.
func recoverCluster(data string, sure bool, stdout io.Writer) error {
	if !sure {
		return &statusError{statusNotRun, errors.New("this makes another cluster: the nodes that are left must join it anew, with an empty --data. " +
			"If most voters can come back, start them instead. Else say --yes-i-lost-the-majority")}
	}
	dir := filepath.Join(data, "registry") // where gateway has it
	if _, err := os.Stat(dir); err != nil {
		return &statusError{statusNotRun, fmt.Errorf("--data: there is no registry in %s: name the --data that the node was run with (%w)", data, err)}
	}
	if err := cluster.Recover(dir); err != nil {
		return err
	}
	return tellAlone(stdout)
}

// restoreCluster makes a registry out of a backup.
func restoreCluster(data, backup string, stdout io.Writer) error {
	f, err := os.Open(backup) //nolint:gosec // whoever runs the program names the file
	if err != nil {
		return &statusError{statusNotRun, fmt.Errorf("--snapshot: %w", err)}
	}
	defer func() { _ = f.Close() }() // it was only read
	restored, err := cluster.RestoreBackup(filepath.Join(data, "registry"), f)
	switch {
	case errors.Is(err, cluster.ErrConflict):
		return &statusError{statusNotRun, fmt.Errorf("--data: %w; name an empty directory, or leave --snapshot out to go on from what is there", err)}
	case err != nil:
		return err
	}
	checksum := "Checksum verified."
	if !restored.Verified {
		checksum = "The backup has no checksum, so a changed value would go unnoticed."
	}
	if _, err := fmt.Fprintf(stdout, "Restored rooms: %d, revocations: %d. %s\n", restored.Rooms, restored.Revocations, checksum); err != nil {
		return err
	}
	return tellAlone(stdout)
}

func tellAlone(stdout io.Writer) error {
	_, err := fmt.Fprintln(stdout, "The node is a cluster of its own. Start it, then the others with an empty --data and --join.")
	return err
}
