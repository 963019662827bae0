package gateway

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge/srt"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/internal/base/bounded"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/base/flagvalue"
	"github.com/sluicemedia/sluice/internal/base/name"
	"github.com/sluicemedia/sluice/internal/base/text"
)

// autoRTMP is the default of --rtmp.
const autoRTMP = "auto"

func checkIngest(c *Config) error {
	_, err := c.audioBitrate()
	errs := []error{err, settingError("srt", c.checkListener(c.SRT)), settingError("rtsp", c.checkListener(c.RTSP))}
	errs = append(errs, checkAudioChoice("ingest-audio", c.IngestAudio, "opus"), checkAudioChoice("record-audio", c.RecordAudio, "opus"))
	if c.RTMP != autoRTMP {
		errs = append(errs, settingError("rtmp", c.checkListener(c.RTMP)))
	}
	if c.SRTLatency != 0 && (c.SRTLatency < 20*time.Millisecond || c.SRTLatency > 8*time.Second) {
		errs = append(errs, errors.New("srt-latency: want 20ms to 8s"))
	}
	if c.SRTDefaultStreamID != "" {
		r, ok := srt.ParseStreamID(c.SRTDefaultStreamID)
		if !ok || !name.Valid(r.Room) || r.Publication != "" && !name.Valid(r.Publication) {
			errs = append(errs, errors.New("srt-default-stream-id: want "+srt.StreamIDForms))
		}
	}
	httpHost, httpPort, _ := splitAddress(c.HTTP)
	if host, port, _ := splitAddress(c.RTSP); port != 0 && port == httpPort && cmp.Or(host, httpHost) == httpHost {
		errs = append(errs, errors.New("rtsp: needs another port than --http, such as :8554"))
	}
	return errors.Join(errs...)
}

func checkAudioChoice(setting, value, codec string) error {
	if value != "" && value != "original" && value != codec {
		return fmt.Errorf("%s: got %q, want original or %s", setting, value, codec)
	}
	return nil
}

// recordsOriginalAudio applies --record-audio. Without ffmpeg there is no Opus to record.
func (c *Config) recordsOriginalAudio() bool {
	_, err := ffmpeg.New(c.FFmpeg, nil).Path()
	return c.RecordAudio != "opus" || err != nil
}

// checkListener applies the rule of checkExposure to an optional address whose default host is that of --http.
func (c *Config) checkListener(address string) error {
	if !isSet(address) {
		return nil
	}
	host, _, err := splitAddress(address)
	if err == nil && host != "" && !httpx.IsLoopback(host) && !c.authenticates() && !c.Open {
		return fmt.Errorf("%s can be reached from other machines and no authentication is configured: set --auth-token-file, or --open to allow all clients", address)
	}
	return err
}

// rtmpAddress returns --rtmp with auto resolved. The host may be missing.
func (c *Config) rtmpAddress() string {
	switch host, port, _ := splitAddress(c.HTTP); {
	case c.RTMP != autoRTMP:
		return c.RTMP
	case !httpx.IsLoopback(host):
		return ""
	case port == 0: // such a node takes no fixed port
		return ":0"
	}
	return ":1935"
}

func (c *Config) audioBitrate() (int, error) {
	rate, ok := flagvalue.Bitrate(cmp.Or(c.IngestAudioBitrate, "128k"), 32_000, 320_000)
	if !ok {
		return 0, fmt.Errorf("ingest-audio-bitrate: %q is not a bit rate from 32k to 320k", c.IngestAudioBitrate)
	}
	return rate, nil
}

func (c *Config) srtPassphrase() (string, error) {
	if c.SRTPassphraseFile == "" {
		return "", nil
	}
	data, err := bounded.ReadFile(c.SRTPassphraseFile, bounded.MaxKey)
	passphrase, _ := text.Secret(data) // "" for a binary file
	if err == nil && (len(passphrase) < 10 || len(passphrase) > 79 || strings.Contains(passphrase, "\n")) {
		err = fmt.Errorf("%s: want one line of UTF-8 text with 10 to 79 bytes", c.SRTPassphraseFile)
	}
	return passphrase, settingError("srt-passphrase-file", err)
}
