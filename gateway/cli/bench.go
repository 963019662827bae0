package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/sluicemedia/sluice/internal/bench"
)

// benchCmd holds the flags of `sluice bench`.
type benchCmd struct {
	WHIP        string `name:"whip" placeholder:"URL" env:"-" help:"WHIP endpoint to publish a stream to. If omitted, another client must publish."`
	WHEP        string `name:"whep" placeholder:"URL" env:"-" help:"WHEP endpoint of the same room. If omitted, no viewers join."`
	credentials `embed:""`
	JSON        bool `name:"json" env:"-" help:"Write the report as JSON."`

	Viewers     []int         `default:"10" placeholder:"N,..." env:"-" help:"Number of viewers of each stream. Several numbers are measured in sequence, as steps."`
	Rooms       int           `default:"1" placeholder:"N" env:"-" help:"Number of rooms, each with its own stream and viewers. The room's number replaces {room} in the endpoints."`
	Call        int           `placeholder:"N" env:"-" help:"Put N participants in each room, instead of --viewers. Each publishes a stream and plays the others. The participant's number replaces {publisher} in the endpoints."`
	Browser     bool          `env:"-" help:"Behave as browsers do: negotiate RTX, RED and FlexFEC, send transport feedback (TWCC) and request lost packets."`
	Loss        float64       `placeholder:"PERCENT" env:"-" help:"Make each viewer discard this share of the packets, and report a round trip of 100 ms."`
	Duration    time.Duration `default:"20s" env:"-" help:"How long each step is measured."`
	Settle      time.Duration `default:"3s" env:"-" help:"Delay between the joins and the measurement."`
	FindLimit   bool          `env:"-" help:"After the steps of --viewers, add viewers until the server reaches its limit. Steps that do not increase are skipped."`
	MaxLatency  time.Duration `default:"250ms" env:"-" help:"Latency (p99) at which --find-limit stops."`
	Bitrate     int           `default:"2500000" placeholder:"BPS" env:"-" help:"Bit rate of the published video."`
	FPS         int           `name:"fps" default:"30" placeholder:"N" env:"-" help:"Frame rate of the published video."`
	NoAudio     bool          `env:"-" help:"Publish only video."`
	Spacing     time.Duration `default:"0s" env:"-" help:"Time between the packets of a frame; 0: back to back."`
	IgnorePLI   bool          `name:"ignore-pli" env:"-" help:"Ignore keyframe requests, and send a keyframe every two seconds."`
	SRTP        []string      `name:"srtp" default:"cm,gcm256,gcm128" placeholder:"PROFILE,..." keywords:"cm,gcm256,gcm128" env:"-" help:"SRTP profiles that viewers offer, in order of preference."`
	Parallel    int           `default:"64" placeholder:"N" env:"-" help:"Maximum number of concurrent joins."`
	Ramp        float64       `placeholder:"N" env:"-" help:"Joins per second; 0: no limit."`
	Churn       float64       `placeholder:"N" env:"-" help:"Viewers replaced per second while measuring."`
	Sample      int           `default:"10" placeholder:"N" env:"-" help:"One viewer in N decrypts the media to measure end-to-end latency and loss."`
	JoinTimeout time.Duration `default:"20s" env:"-" help:"Timeout for each join."`
	Bind        string        `placeholder:"ADDR" env:"-" help:"Local address for media. Detected automatically by default."`
	Insecure    bool          `env:"-" help:"Accept any TLS certificate."`
	ServerPID   int           `name:"server-pid" placeholder:"PID" env:"-" help:"Measure the resource usage of this process and its children (Linux)."`
	ServerCore  int           `default:"-1" placeholder:"N" env:"-" help:"Report the utilization of this CPU core (Linux)."`
	Verbose     bool          `short:"v" env:"-" help:"Report each step when it finishes, even if stderr is not a terminal."`
}

func (cmd *benchCmd) config(token string) bench.Config {
	return bench.Config{
		WHIP: cmd.WHIP, WHEP: cmd.WHEP, Token: token, Rooms: cmd.Rooms, Call: cmd.Call, Browser: cmd.Browser, Loss: cmd.Loss,
		Viewers: cmd.Viewers, Duration: cmd.Duration, Settle: cmd.Settle, FindLimit: cmd.FindLimit, MaxLatency: cmd.MaxLatency,
		Bitrate: cmd.Bitrate, FrameRate: cmd.FPS, NoAudio: cmd.NoAudio, Spacing: cmd.Spacing, IgnoreRequests: cmd.IgnorePLI, SRTP: cmd.SRTP,
		Parallel: cmd.Parallel, Ramp: cmd.Ramp, Churn: cmd.Churn, Sample: cmd.Sample, JoinTimeout: cmd.JoinTimeout,
		Bind: cmd.Bind, Insecure: cmd.Insecure, ServerPID: cmd.ServerPID, ServerCore: cmd.ServerCore,
	}
}

// reportProgress shows the first step, and returns the function that prints the messages
// of the run and advances to the next step.
func (cmd *benchCmd) reportProgress(stderr io.Writer, progress *progress) func(text string) {
	step := 0
	progress.show(cmd.describeStep(step))
	return func(text string) {
		if cmd.Verbose || progress.isVisible() {
			_, _ = fmt.Fprintln(stderr, text) // progress output is best effort
		}
		if stepResult.MatchString(text) {
			step++
			progress.show(cmd.describeStep(step))
		}
	}
}

// stepResult matches the message that ends a step.
var stepResult = regexp.MustCompile(`^\d+ of \d+ viewers`)

// describeStep returns the status line of a step, which counts from 0.
func (cmd *benchCmd) describeStep(step int) string {
	steps := cmd.Viewers
	if cmd.WHEP == "" {
		steps = []int{0}
	} else if cmd.Call > 0 {
		steps = []int{cmd.Call * (cmd.Call - 1)}
	}
	length := fmt.Sprintf("a step takes %v after the joins", cmd.Settle+cmd.Duration)
	switch {
	case cmd.FindLimit:
		return fmt.Sprintf("step %d of the search for the limit; %s", step+1, length)
	case step < len(steps):
		return fmt.Sprintf("step %d of %d, %d viewers; %s", step+1, len(steps), steps[step]*max(1, cmd.Rooms), length)
	default:
		return "ending the sessions"
	}
}

// runBench runs `sluice bench`. The exit status is 1 if the server admitted a viewer
// but could not serve it.
func runBench(ctx context.Context, cmd benchCmd, stdout, stderr io.Writer, progress *progress) error {
	token, err := cmd.token()
	if err != nil {
		return err
	}
	if cmd.FPS == 0 { // bench.Config would use its default
		return &statusError{statusNotRun, errors.New("bench: --fps must not be 0")}
	}
	config := cmd.config(token)
	config.Progress = cmd.reportProgress(stderr, progress)
	// One thread reads for all viewers and rarely yields, so with a single processor
	// the joins would wait for it. Less frequent garbage collection disturbs the
	// measurement less.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(max(4, runtime.NumCPU())))
	defer debug.SetGCPercent(debug.SetGCPercent(400))
	report, err := bench.Run(ctx, config)
	if report == nil {
		return &statusError{statusNotRun, err}
	}
	write := report.WriteText
	if cmd.JSON {
		write = report.WriteJSON
	}
	if err := errors.Join(err, write(stdout)); err != nil {
		return &statusError{statusNotRun, err}
	}
	switch {
	case report.Interrupted:
		return &statusError{statusNotRun, errors.New("interrupted")}
	case report.Limit == nil && !report.Served():
		return &statusError{statusFailed, nil}
	}
	return nil
}
