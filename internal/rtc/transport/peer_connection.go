package transport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/pion/dtls/v3"
	"github.com/pion/ice/v4"
	"github.com/pion/interceptor"
	"github.com/pion/transport/v5/stdnet"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/rtc/gathering"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
)

// gatherTimeout limits the wait for pion to start accepting new ICE credentials.
const gatherTimeout = 2 * time.Second

var errGather = errors.New("session: pion did not gather in time")

// peerMux is the ice.UDPMux that all publishers share. It reports one address per IP
// family instead of every address of the node, because pion keeps a goroutine and a
// buffer for each. The candidates in answers do not come from here.
type peerMux struct {
	*ice.UDPMuxDefault
	addrs []net.Addr
}

func newPeerMux(side publisherConn, logs pionLogs) (*peerMux, error) {
	addr, ok := side.LocalAddr().(*net.UDPAddr)
	if !ok {
		return nil, fmt.Errorf("session: media socket has no UDP address but %T", side.LocalAddr())
	}
	m := &peerMux{addrs: []net.Addr{addr}}
	if addr.IP.IsUnspecified() {
		m.addrs = []net.Addr{&net.UDPAddr{IP: net.IPv4(127, 0, 0, 1).To4(), Port: addr.Port}}
		if addr.IP.To4() == nil {
			m.addrs = append(m.addrs, &net.UDPAddr{IP: net.IPv6loopback, Port: addr.Port})
		}
	}
	m.UDPMuxDefault = ice.NewUDPMuxDefault(ice.UDPMuxParams{UDPConn: newHelloRepeater(side), Logger: logs.NewLogger("udpmux")})
	return m, nil
}

// GetListenAddresses implements ice.UDPMux.
func (m *peerMux) GetListenAddresses() []net.Addr { return m.addrs }

// peerCertificate converts the node's certificate to pion's type.
func peerCertificate(c tls.Certificate) (webrtc.Certificate, error) {
	leaf := c.Leaf
	if leaf == nil {
		if len(c.Certificate) == 0 {
			return webrtc.Certificate{}, errors.New("session: no certificate")
		}
		var err error
		if leaf, err = x509.ParseCertificate(c.Certificate[0]); err != nil {
			return webrtc.Certificate{}, fmt.Errorf("session: read own certificate: %w", err)
		}
	}
	return webrtc.CertificateFromX509(c.PrivateKey, leaf), nil
}

// settings returns the pion settings for one publisher's PeerConnection.
func (g *PublisherGroup) settings() webrtc.SettingEngine {
	se := webrtc.SettingEngine{LoggerFactory: g.logs}
	se.SetLite(true)
	se.SetICEUDPMux(g.udp)
	se.SetNet(&stdnet.Net{}) // by default pion reads and keeps the list of interfaces, which the mux does not need
	se.SetNetworkTypes([]webrtc.NetworkType{webrtc.NetworkTypeUDP4, webrtc.NetworkTypeUDP6})
	se.SetIncludeLoopbackCandidate(true)
	se.SetICEMulticastDNSMode(ice.MulticastDNSModeDisabled)
	// Publisher.Sweep detects timeouts from all traffic that the mux sees. Pion's own
	// timeouts could not distinguish a paused publisher from a lost one.
	se.SetICETimeouts(0, 0, 0)
	se.SetDTLSInsecureSkipHelloVerify(true) // ICE has verified the address
	se.SetSRTPProtectionProfiles(
		dtls.SRTP_AEAD_AES_128_GCM, dtls.SRTP_AEAD_AES_256_GCM, dtls.SRTP_AES128_CM_HMAC_SHA1_80)
	se.SetReceiveMTU(maxPacket)
	return se
}

// newPeer creates the PeerConnection of one publisher. It registers only the codecs
// of the plan, so that pion cannot answer with others. It has no
// interceptors: package sfu requests retransmissions, and Publisher sends reports and
// transport-wide feedback.
func (g *PublisherGroup) newPeer(plan *negotiate.IngestPlan) (*webrtc.PeerConnection, error) {
	var me webrtc.MediaEngine
	for _, c := range plan.Codecs {
		if err := registerCodec(&me, c); err != nil {
			return nil, err
		}
	}
	api := webrtc.NewAPI(webrtc.WithMediaEngine(&me), webrtc.WithSettingEngine(g.settings()),
		webrtc.WithInterceptorRegistry(&interceptor.Registry{}))
	pc, err := api.NewPeerConnection(webrtc.Configuration{Certificates: []webrtc.Certificate{g.peerCert}})
	if err != nil {
		return nil, fmt.Errorf("session: create peer connection: %w", err)
	}
	return pc, nil
}

func registerCodec(me *webrtc.MediaEngine, c negotiate.Codec) error {
	kind := webrtc.NewRTPCodecType(negotiate.MediaKind(c.RTPCodecCapability))
	err := me.RegisterCodec(webrtc.RTPCodecParameters{
		RTPCodecCapability: c.RTPCodecCapability,
		PayloadType:        webrtc.PayloadType(c.PayloadType),
	}, kind)
	if err != nil {
		return fmt.Errorf("session: register %s: %w", c.MimeType, err)
	}
	if c.RTXPayloadType == 0 {
		return nil
	}
	err = me.RegisterCodec(webrtc.RTPCodecParameters{
		MimeType:    webrtc.MimeTypeRTX,
		ClockRate:   c.ClockRate,
		SDPFmtpLine: fmt.Sprintf("apt=%d", c.PayloadType),
		PayloadType: webrtc.PayloadType(c.RTXPayloadType),
	}, kind)
	if err != nil {
		return fmt.Errorf("session: register retransmissions of %s: %w", c.MimeType, err)
	}
	return nil
}

// answerOffer returns pion's unmodified answer to offer, once pion accepts checks with
// the answer's ICE credentials.
func answerOffer(pc *webrtc.PeerConnection, offer string) (string, error) {
	err := pc.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeOffer, SDP: offer})
	if err != nil {
		return "", fmt.Errorf("session: set remote description: %w", err)
	}
	answer, err := pc.CreateAnswer(nil)
	if err != nil {
		return "", fmt.Errorf("session: create answer: %w", err)
	}
	if err := pc.SetLocalDescription(answer); err != nil {
		return "", fmt.Errorf("session: set local description: %w", err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), gatherTimeout) //nolint:forbidigo // pion cannot undo a restart, so a request must not cancel it
	defer cancel()
	if err := gathering.Wait(ctx, pc); err != nil {
		return "", errGather
	}
	return answer.SDP, nil
}
