package gateway

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strconv"

	"github.com/sluicemedia/sluice/gateway/internal/doctor"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/iceserver"
	"github.com/sluicemedia/sluice/internal/rtc/mux"
)

// Examined describes a node with this configuration for package doctor. It reads the
// files that the configuration names and resolves the names in --advertise, but opens
// no ports.
func (c *Config) Examined(ctx context.Context) doctor.Node {
	n := doctor.Node{
		Refused: c.startupErrors(), URL: c.URL, Cert: c.TLSCert, Key: c.TLSKey, Data: c.Data,
		Asks: c.authenticates(), Dated: c.AuthKeyFile != "" || c.AuthJWKS != "" || c.isClustered(), Buffer: mux.SocketBuffer,
		Proxied:        c.isProxied(),
		AccessWarnings: slices.Concat(c.writableFileWarnings(), c.readableFileWarnings()),
		FFmpeg:         c.examineFFmpeg,
		Kafka:          c.examineKafka,
		Orphans:        c.roomsWithOrphans(),
	}
	for _, w := range c.inputWarnings() {
		n.AccessWarnings = append(n.AccessWarnings, doctor.Result{Verdict: doctor.Warning, Seen: w.Error(), Remedy: "correct the file or setting: docs/reference/configuration.md"})
	}
	servers, _, err := iceserver.Load(c.ICEServersFile)
	if err == nil { // startupErrors has reported the error
		for _, s := range servers {
			username, credential := s.Login(iceserver.RandomUser())
			n.Servers = append(n.Servers, doctor.Server{URI: s.URI, Username: username, Credential: credential})
		}
	}
	host, port, err := splitAddress(c.HTTP)
	if err != nil {
		return n
	}
	media := c.Media
	if media == "" {
		media = net.JoinHostPort(host, strconv.Itoa(defaultMediaPort))
	}
	mediaHost, mediaPort, err := splitAddress(media)
	if err != nil {
		return n
	}
	if mediaHost == "" {
		mediaHost = host
		media = net.JoinHostPort(host, strconv.Itoa(int(mediaPort)))
	}
	n.Exposed = !httpx.IsLoopback(host) || !httpx.IsLoopback(mediaHost) || c.URL != ""
	n.MediaOnly = httpx.IsLoopback(host) && c.URL == ""
	n.Local = c.localURL(host, port)
	n.Ports = c.listenPorts(host, media)
	if at, err := net.ResolveIPAddr("ip", mediaHost); err == nil { // on error, the port check fails
		ip, _ := netip.AddrFromSlice(at.IP)
		if !ip.IsValid() {
			ip = netip.IPv6Unspecified()
		}
		found, err := c.readAddresses(ctx, ip.Unmap())
		if err != nil {
			n.Refused = append(n.Refused, err)
			return n
		}
		n.Addresses = addrsOf(found.Present())
		if len(n.Addresses) == 0 {
			n.Addresses = []netip.Addr{ip.Unmap()}
		}
	}
	return n
}

// listenPorts returns the ports that the node listens on. A port that several services
// share is listed, and later opened, once for each.
func (c *Config) listenPorts(host, media string) []doctor.Port {
	list := []doctor.Port{
		{Setting: "http", Network: "tcp", Address: c.HTTP},
		{Setting: "media", Network: "udp", Address: media},
		{Setting: "media", Network: "tcp", Address: media},
	}
	if c.hasAdmin() {
		list = append(list, doctor.Port{Setting: "admin", Network: "tcp", Address: c.Admin})
	}
	add := func(setting, address string, networks ...string) {
		listenHost, port, err := splitAddress(address)
		if !isSet(address) || err != nil {
			return
		}
		if listenHost == "" {
			listenHost = host
		}
		spare := setting == "turn" && address == defaultTURN || setting == "rtmp" && c.RTMP == autoRTMP
		for _, network := range networks {
			list = append(list, doctor.Port{Setting: setting, Network: network, Address: net.JoinHostPort(listenHost, strconv.Itoa(int(port))), Spare: spare})
		}
	}
	add("turn", c.TURN, "udp", "tcp")
	add("turn-tls", c.TURNTLS, "tcp")
	add("http-redirect", c.HTTPRedirect, "tcp")
	add("rtmp", c.rtmpAddress(), "tcp")
	add("srt", c.SRT, "udp")
	add("rtsp", c.RTSP, "tcp")
	return list
}

// localURL returns the URL at which this machine reaches --http, or "" if the port is
// 0.
func (c *Config) localURL(host string, port uint16) string {
	if port == 0 {
		return ""
	}
	if ip, err := netip.ParseAddr(host); host == "" || err == nil && ip.IsUnspecified() {
		host = "localhost"
	}
	scheme := "http://"
	if c.hasTLS() {
		scheme = "https://"
	}
	return scheme + net.JoinHostPort(host, strconv.Itoa(int(port)))
}

// startupErrors returns the errors with which New would reject the configuration. It
// omits the error for missing authentication, which the doctor reports in more detail.
func (c *Config) startupErrors() []error {
	open := *c
	open.Open = true
	return flattenErrors(c.Explain(errors.Join(append([]error{open.Check(), c.CheckSecured()}, c.fileErrors()...)...)))
}

// flattenErrors recursively splits an error created by errors.Join.
func flattenErrors(err error) []error {
	if err == nil {
		return nil
	}
	joined, ok := err.(interface{ Unwrap() []error })
	if !ok || errors.Join(joined.Unwrap()...).Error() != err.Error() { // several %w in one message
		return []error{err}
	}
	var list []error
	for _, e := range joined.Unwrap() {
		list = append(list, flattenErrors(e)...)
	}
	return list
}

// logHostWarnings runs the doctor's quick checks of this machine and logs the problems
// that may disrupt media. Startup does not wait for it.
func logHostWarnings(ctx context.Context, cfg *Config, log *slog.Logger) {
	for _, r := range doctor.Glance(ctx, cfg.Examined(ctx)).Results {
		if r.Verdict == doctor.Warning || r.Verdict == doctor.Fault {
			log.Warn("host check found a problem", "check", r.ID, "seen", r.Seen, "do", r.Remedy)
		}
	}
}
