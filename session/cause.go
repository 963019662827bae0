package session

// Cause says why a session ended, or what is wrong with one that lives: a
// closed list. Where a POST is refused for the same reason, the problem has
// the same name.
type Cause string

// What is wrong before a session is connected. It lives on, and ends with the
// same cause when nothing changes in time.
const (
	CauseUnanswered     Cause = "offer-unanswered"    // an offer of ours got no answer in time
	CauseNoICE          Cause = "no-ice"              // no connectivity check came
	CausePrivateAddress Cause = "address-private"     // the same, and the answer leads into a private network
	CauseICERefused     Cause = "ice-refused"         // checks came, none with the session's credentials
	CauseRelayRefused   Cause = "relay-refused"       // no check came, and the relay refused the session an allocation
	CauseOneWay         Cause = "udp-one-way"         // checks came, and nothing shows that their answers arrive
	CauseDTLSTimeout    Cause = "dtls-timeout"        // checks came, the handshake did not end
	CauseDTLSFailed     Cause = "dtls-failed"         // alert, no cipher suite in common, ...
	CauseNoProfile      Cause = "no-srtp-profile"     // no SRTP protection profile in common
	CauseFingerprint    Cause = "fingerprint-differs" // the certificate is not the one of the SDP
)

// What is wrong with the media of a session that is connected.
const (
	CauseNoRTP          Cause = "no-rtp"           // nothing came since the connection
	CauseUnknownPackets Cause = "packets-unknown"  // what comes is of no payload type or SSRC of the offer
	CauseSilent         Cause = "publisher-silent" // nothing comes any more
	CauseNoVideo        Cause = "no-video"         // announced, and only sound comes
	CauseNoKeyframe     Cause = "no-keyframe"      // video that nobody can begin to decode
	CauseBFrames        Cause = "b-frames"         // pictures out of order
	CauseHiddenFrames   Cause = "hidden-frames"    // AV1 frames that are not shown, in packets of their own
	CauseProfile        Cause = "profile-differs"  // H264 of a profile that the session's offer lacks
	CauseNotLive        Cause = "not-live"         // nobody publishes
	CauseCodecRefused   Cause = "codec-refused"    // the viewer's offer has no decoder for what is on air
	CausePoorLink       Cause = "poor-link"        // one packet in twenty or more is lost on the way
	CausePathMTU        Cause = "path-mtu"         // packets are lost, and they are the large ones
	CauseMediaBlocked   Cause = "media-blocked"    // nothing of what a viewer is sent arrives
	CauseMuted          Cause = "muted"            // a moderator keeps the media from viewers
	CauseAddressChanged Cause = "address-changed"  // media comes from an address that was not checked
	CauseTCPStalled     Cause = "tcp-stalled"      // a TCP connection takes no more
	CausePathLost       Cause = "path-lost"        // not even connectivity checks come any more
)

// Why a session ended that was well.
const (
	CauseConsentLost Cause = "consent-lost"     // nothing was heard for 30 s
	CausePeerClosed  Cause = "closed-by-peer"   // DTLS close_notify
	CauseDeleted     Cause = "deleted"          // DELETE on the session URL
	CauseReplaced    Cause = "replaced"         // another publisher took over
	CauseBusy        Cause = "publication-busy" // another publisher was quicker
	CauseRoomEnded   Cause = "room-ended"       // the room was deleted, or nobody publishes
	CauseKicked      Cause = "kicked"
	CauseExpired     Cause = "token-expired"    // the token that opened it has come to its end
	CauseRevoked     Cause = "token-revoked"    // the token that opened it was taken back
	CauseTooMany     Cause = "too-many-streams" // more SSRCs than any encoder needs
	CauseDrained     Cause = "drained"          // the node stops
	CauseSuperseded  Cause = "superseded"       // another node has taken the room over
	CauseNodeLost    Cause = "node-lost"        // the node that served it is gone
	CauseInternal    Cause = "internal"
)

// Advice explains a cause to people.
type Advice struct {
	Cause     Cause
	Title     string // what happened, one sentence
	Publisher string // the publisher's next step; "": it does not happen to publishers
	Viewer    string // the viewer's
	Silent    bool   // no media flows: a connected session is silent, not live
}

// NextStep is what somebody of that role can do.
func (a *Advice) NextStep(r Role) string {
	if r == RolePublisher && a.Publisher != "" || a.Viewer == "" {
		return a.Publisher
	}
	return a.Viewer
}

const (
	openUDP          = "Check that UDP to the media port is open on every firewall on the way, and that --advertise names an address that can be reached from there."
	openOutbound     = "Let the node's firewall, or that of its host, send UDP from the media port to anybody. If the node has several addresses, name the right one in --media."
	publicAddress    = "Start the node with --advertise and the address at which the internet reaches it, and forward the media port to it."
	renewRelay       = "Likely the TURN credentials have come to their end, or too many relays are open: connect again, which brings new ones. Credentials written into a configuration end."
	retryOrReport    = "Connect again. If it stays, tell the operator the session's id."
	noAction         = "Nothing is to be done."
	waitForPublisher = "It goes on by itself; the publisher is told what to change."
)

// advice is the closed list.
var advice = []Advice{
	{
		CauseUnanswered, "The node made the offer, and no answer has come.", "",
		"PATCH the answer to the session URL, as application/sdp, within half a minute.", false,
	},
	{CauseNoICE, "The connection for media was never tried: nothing came to the media port.", openUDP, openUDP, false},
	{
		CausePrivateAddress, "The node offers an address of a private network to somebody who comes from the internet.",
		publicAddress, publicAddress, false,
	},
	{
		CauseICERefused, "Connectivity checks come, but with a password that is not this session's.",
		"Give the encoder the answer of this very session, unchanged. A proxy or script that keeps old answers does this.",
		"Give the player the answer of this very session, unchanged. A proxy or script that keeps old answers does this.", false,
	},
	{
		CauseRelayRefused, "The TURN relay refused the session, and without it nothing came to the media port.",
		renewRelay, renewRelay, false,
	},
	{
		CauseOneWay, "Connectivity checks come, and our answers do not seem to arrive: UDP passes one way only.",
		openOutbound, openOutbound, false,
	},
	{
		CauseDTLSTimeout, "The network path works, but the encryption handshake does not come to its end.",
		"Look for a firewall that lets small packets through and drops DTLS or packets above 1200 bytes; try another network.",
		"Look for a firewall that lets small packets through and drops DTLS or packets above 1200 bytes; try another network.", false,
	},
	{
		CauseDTLSFailed, "The encryption handshake failed: the two sides have nothing in common.",
		"Update the encoder: DTLS 1.2 with an ECDHE cipher suite and extended master secret is needed.",
		"Update the browser or player: DTLS 1.2 with an ECDHE cipher suite and extended master secret is needed.", false,
	},
	{
		CauseNoProfile, "The two sides have no SRTP protection profile in common.",
		"Let the encoder offer SRTP_AEAD_AES_128_GCM or SRTP_AES128_CM_HMAC_SHA1_80.",
		"Let the player offer SRTP_AEAD_AES_128_GCM or SRTP_AES128_CM_HMAC_SHA1_80.", false,
	},
	{
		CauseFingerprint, "The certificate of the handshake is not the one that the SDP announced.",
		"Let nothing change the SDP on its way. If nothing does, somebody may be between you and the gateway.",
		"Let nothing change the SDP on its way. If nothing does, somebody may be between you and the gateway.", false,
	},

	{
		CauseNoRTP, "The publisher is connected and has sent no media.",
		"Start the encoder, or choose a camera and a microphone. If it says that it sends, look for a firewall that drops what follows the handshake.",
		"It begins by itself once the publisher sends.", true,
	},
	{
		CauseUnknownPackets, "Media comes with payload types or SSRCs that the offer did not announce.",
		"Send each track with the payload type of the answer and, where the offer names one, its SSRC.", waitForPublisher, true,
	},
	{
		CauseSilent, "The publisher has stopped sending, though the connection is up.",
		"See whether the encoder hangs or the sources were removed; stop and start it.",
		"It goes on by itself when the publisher sends again.", true,
	},
	{
		CauseNoVideo, "Only sound comes: the announced video is not sent.",
		"Look at the camera or the video encoder. If you want sound only, leave the video out of the offer.",
		"The picture appears by itself once the publisher sends one.", false,
	},
	{
		CauseNoKeyframe, "The video has no keyframes, or too few: new viewers cannot start decoding it.",
		"Set the keyframe interval to 2 seconds (OBS: Output, Keyframe Interval; ffmpeg: -g). Turn off intra refresh and open GOP: browsers start H264 only at an IDR frame. " +
			"If the encoder sends no parameter sets, add them (ffmpeg with global headers: -bsf:v dump_extra=freq=keyframe).",
		"Wait for the next keyframe, or ask the publisher for a keyframe every 2 seconds, without intra refresh or open GOP.", false,
	},
	{
		CauseBFrames, "The video has B-frames, which browsers show in the wrong order. H264 is held back; H265 is still forwarded.",
		"Switch B-frames off (OBS: Max B-frames 0 or tune zerolatency; ffmpeg: -bf 0; x265: bframes=0) and start again.",
		"Ask the publisher to switch B-frames off.", false,
	},
	{
		CauseHiddenFrames, "The AV1 video has hidden frames in packets of their own: Chromium-based browsers show only a few frames a second.",
		"Use low-delay encoding (SVT-AV1 in OBS: svtav1-params=pred-struct=1:rc=2 in the encoder's FFmpeg options; libaom: lag-in-frames=0) and start again.",
		"Ask the publisher to use low-delay encoding.", false,
	},
	{
		CauseProfile, "The video has an H264 profile that this session did not offer: players without a decoder for it stay black.",
		"Encode 8-bit 4:2:0 video in the Baseline, Main or High profile (OBS: Color Format NV12; ffmpeg: -pix_fmt yuv420p).",
		"This player keeps requesting keyframes, so it probably cannot decode the video. Try another browser, or ask the publisher for H264 Baseline.", false,
	},
	{CauseNotLive, "Nothing is on air here.", "Publish.", "The picture starts by itself when somebody publishes.", true},
	{
		CauseCodecRefused, "This player did not offer the codec that is on air.",
		"Send a codec that your viewers' players offer. Support for video codecs differs between browsers and their builds.",
		"Try another browser or player, or ask the publisher for another codec. For H264, Firefox needs its OpenH264 plug-in, which Debian's build lacks by default.", false,
	},
	{
		CausePoorLink, "Many packets are lost on the way: at least one in twenty for three seconds.",
		"Use a cable or stand closer to the access point, and send a lower bit rate than the line carries.",
		"Use a cable or stand closer to the access point, or choose a smaller layer: the line carries less than is sent.", false,
	},
	{
		CausePathMTU, "Large packets do not get through, small ones do: something on the way has a small MTU.",
		"Set the encoder's packet size to 1000 bytes or less (ffmpeg: -pkt_size 1000), or the MTU of the VPN or tunnel on the way to what it carries. ICMP must pass every firewall.",
		"Try without the VPN, or set the MTU of the tunnel on the way to what it carries. ICMP must pass every firewall.", false,
	},
	{
		CauseMediaBlocked, "The player is connected, and nothing of the media that it is sent arrives.", "",
		"Likely a firewall drops what follows the handshake: try another network, or let it pass UDP from the media port whatever is in it.", false,
	},
	{
		CauseMuted, "A moderator has muted what is published here.",
		"Ask the room's moderator to end the mute.", "It goes on by itself when the mute ends.", false,
	},
	{
		CauseAddressChanged, "Media comes from another address than the one that was checked: likely a router has given the encoder a new port.",
		"Stop the encoder and start it again. If it happens often, let the router keep UDP bindings longer, or use an encoder that goes on checking (ICE consent).", "", true,
	},
	{
		CauseTCPStalled, "The TCP connection that carries the media stands still.",
		"Likely the line carries less than is sent. Open UDP to the media port: media over TCP waits for every lost packet.",
		"Likely the line carries less than is sent. Choose a smaller layer, or open UDP to the media port: media over TCP waits for every lost packet.", false,
	},
	{
		CausePathLost, "Nothing comes from the other side any more, not even connectivity checks.",
		"Likely its network is gone or has changed. Check it; most encoders publish again by themselves.",
		"Likely its network is gone or has changed. Check it; the page plays again by itself.", true,
	},

	{
		CauseConsentLost, "Nothing was heard from the other side for half a minute.",
		"Check the network, then publish again; most encoders do so by themselves.",
		"Check the network, then play again; the page does so by itself.", false,
	},
	{CausePeerClosed, "The other side ended the connection.", noAction, noAction, false},
	{CauseDeleted, "The session was ended by its owner.", noAction, noAction, false},
	{CauseReplaced, "Another publisher has taken over.", "Stop the other one, or publish under another name.", "", false},
	{CauseBusy, "Somebody else publishes here.", "Use another publication name, or wait until they stop.", "", false},
	{
		CauseRoomEnded, "The room has ended.",
		"Publish again to open it anew.", "Come back when somebody publishes.", false,
	},
	{CauseKicked, "A moderator ended the session.", "Ask the room's moderator.", "Ask the room's moderator.", false},
	{
		CauseExpired, "The token that the session was opened with has come to its end.",
		"Publish with a new token. To go on without a break, POST a newer one to the session URL with /refresh before the old one ends.",
		"Play with a new token. To go on without a break, POST a newer one to the session URL with /refresh before the old one ends.", false,
	},
	{
		CauseRevoked, "The token that the session was opened with was taken back.",
		"Ask whoever gave you the token for another one.", "Ask whoever gave you the token for another one.", false,
	},
	{CauseTooMany, "The publisher named more streams than any encoder needs.", "Send one stream a track, without changing SSRCs.", "", false},
	{CauseDrained, "The node was stopped.", "Connect again: another node, or the same one, takes over.", "Connect again; the page does so by itself.", false},
	{
		CauseSuperseded, "Another node has taken the room over while this one was cut off.",
		"Publish again; most encoders do so by themselves.", "Connect again; the page does so by itself.", false,
	},
	{
		CauseNodeLost, "The node that served the session is gone.",
		"Publish again: another node takes over. Encoders that notice nothing have to be restarted.", "Connect again; the page does so by itself.", false,
	},
	{CauseInternal, "Something went wrong here, not with you.", retryOrReport, retryOrReport, false},
}

// Advices is the closed list of causes with what to do about each.
func Advices() []Advice { return append([]Advice(nil), advice...) }

// Advice explains the cause; false: it is not of the list.
func (c Cause) Advice() (Advice, bool) {
	for i := range advice {
		if advice[i].Cause == c {
			return advice[i], true
		}
	}
	return Advice{}, false
}

// silent tells whether no media flows in a session with this cause.
func (c Cause) silent() bool {
	a, _ := c.Advice()
	return a.Silent
}
