// Package diagnosis lists the causes for which a session ends or does not work, with advice for each.
package diagnosis

import "cmp"

// Cause identifies why a session ended, or what is currently wrong with it. The set of
// causes is closed. A problem type that refuses a POST for the same reason has the same
// name.
type Cause string

// Causes of a session that has not connected. The session continues, and ends with the
// same cause if it does not connect in time.
const (
	CauseUnanswered     Cause = "offer-unanswered"    // the gateway's offer was not answered in time
	CauseNoICE          Cause = "no-ice"              // no connectivity check arrived
	CausePrivateAddress Cause = "address-private"     // no check arrived, and the answer has only private addresses
	CauseAddressFamily  Cause = "address-family"      // no candidate has the IP version of the client
	CauseICERefused     Cause = "ice-refused"         // checks arrived, but none with the session's credentials
	CauseRelayRefused   Cause = "relay-refused"       // no check arrived, and the TURN server refused an allocation
	CauseOneWay         Cause = "udp-one-way"         // checks arrived, but the responses do not seem to reach the peer
	CauseDTLSTimeout    Cause = "dtls-timeout"        // checks succeeded, but the handshake did not finish
	CauseDTLSFailed     Cause = "dtls-failed"         // a fatal alert, no common cipher suite, or similar
	CauseNoProfile      Cause = "no-srtp-profile"     // no common SRTP protection profile
	CauseFingerprint    Cause = "fingerprint-differs" // the certificate does not match the SDP fingerprint
)

// Causes that describe the media of a connected session.
const (
	CauseNoRTP          Cause = "no-rtp"           // no RTP has arrived since the session connected
	CauseUnknownPackets Cause = "packets-unknown"  // packets match no payload type or SSRC of the offer
	CauseSilent         Cause = "publisher-silent" // RTP has stopped arriving
	CauseGaps           Cause = "publisher-gaps"   // media keeps pausing
	CauseTooSlow        Cause = "publisher-slow"   // media arrives more slowly than it plays
	CauseLossy          Cause = "publisher-loss"   // packets of the publisher are never recovered
	CauseNodeOverloaded Cause = "node-overloaded"  // the node does not forward media in time
	CauseNoVideo        Cause = "no-video"         // video was offered, but only audio arrives
	CauseNoAudio        Cause = "no-audio"         // another protocol announced audio, but only video arrives
	CauseNoKeyframe     Cause = "no-keyframe"      // the video has no keyframe to start decoding from
	CauseBFrames        Cause = "b-frames"         // video frames are sent out of display order
	CauseHiddenFrames   Cause = "hidden-frames"    // hidden AV1 frames have timestamps of their own
	CauseAudioCodec     Cause = "audio-codec"      // the audio of another protocol cannot be converted
	CauseProfile        Cause = "profile-differs"  // the H264 profile is not in the session's offer
	CauseDecodeFailed   Cause = "decode-failed"    // whole keyframes do not stop a viewer's keyframe requests
	CauseNotLive        Cause = "not-live"         // there is no publisher
	CauseCodecRefused   Cause = "codec-refused"    // the viewer did not offer the published codec
	CausePoorLink       Cause = "poor-link"        // at least 5% of packets are lost
	CausePathMTU        Cause = "path-mtu"         // large packets are lost, small ones are not
	CauseMediaBlocked   Cause = "media-blocked"    // none of the media sent to a viewer arrives
	CauseMuted          Cause = "muted"            // a moderator has muted the media
	CauseAddressChanged Cause = "address-changed"  // media arrives from an address that passed no check
	CauseTCPStalled     Cause = "tcp-stalled"      // a TCP connection accepts no more data
	CausePathLost       Cause = "path-lost"        // nothing arrives, not even connectivity checks
)

// Causes that end a working session.
const (
	CauseConsentLost Cause = "consent-lost"     // nothing was received for 30 s
	CausePeerClosed  Cause = "closed-by-peer"   // DTLS close_notify
	CauseDeleted     Cause = "deleted"          // DELETE on the session URL
	CauseReplaced    Cause = "replaced"         // another publisher took over
	CauseBusy        Cause = "publication-busy" // another publisher claimed the publication first
	CauseRoomEnded   Cause = "room-ended"       // the room was deleted, or has no publisher
	CauseKicked      Cause = "kicked"
	CauseExpired     Cause = "token-expired"    // the session's token expired
	CauseRevoked     Cause = "token-revoked"    // the session's token was revoked
	CauseTooMany     Cause = "too-many-streams" // more SSRCs than any encoder needs, or too many data channels
	CauseVideoCodec  Cause = "video-codec"      // the video of another protocol cannot be forwarded
	CauseMalformed   Cause = "stream-malformed" // the stream of another protocol is invalid or exceeds a limit
	CauseOverloaded  Cause = "overloaded"       // the node is short of memory or bit rate, and the session's caller holds the most
	CauseDrained     Cause = "drained"          // the node is stopping
	CauseSuperseded  Cause = "superseded"       // another node has taken over the room
	CauseNodeLost    Cause = "node-lost"        // the node that served the session is gone
	CauseInternal    Cause = "internal"
)

// Advice explains a cause to users.
type Advice struct {
	Cause     Cause
	Title     string // what happened, in one sentence
	Publisher string // the publisher's next step; "" if the cause does not apply to publishers
	Viewer    string // the viewer's next step; "" if the cause does not apply to viewers
	Silent    bool   // no media flows, so a connected session is shown as silent rather than live
}

// ForPublisher returns the publisher's next step, or the viewer's if there is none.
func (a *Advice) ForPublisher() string { return cmp.Or(a.Publisher, a.Viewer) }

// ForViewer returns the viewer's next step, or the publisher's if there is none.
func (a *Advice) ForViewer() string { return cmp.Or(a.Viewer, a.Publisher) }

// Texts that several entries of advice share.
const (
	openUDP        = "Check that every firewall on the path allows UDP to the media port, for IPv4 and IPv6, and that --advertise names an address that the client can reach, with its port if a router or container changes that."
	openOutbound   = "Allow outgoing UDP from the media port to any address in the firewall of the node and its host. If the node has several addresses, set the right one in --media."
	publicAddress  = "Start the node with --advertise set to its public address, and forward the media port to it."
	bothFamilies   = "Add an address of the client's IP version to --advertise, and let the node listen on both with --media [::]:8189. If the client has both versions, check that every firewall on the path allows UDP to the media port."
	renewRelay     = "The TURN credentials have probably expired, or too many relays are open. Connect again to get new credentials. Credentials copied into a configuration expire too."
	allowDTLS      = "Look for a firewall that passes small packets but drops DTLS or packets above 1200 bytes, or try another network."
	keepSDP        = "Make sure that nothing modifies the SDP in transit. If nothing does, the connection to the gateway may be intercepted."
	askModerator   = "Ask the room's moderator."
	askIssuer      = "Ask the issuer of the token for a new one."
	pageReconnects = "Connect again; the player page does so automatically."
	retryOrReport  = "Connect again. If the problem persists, give the operator the session's ID."
	atThePublisher = "The problem is at the publisher, not with your connection."
	noAction       = "No action is needed."
)

// advice has one entry for every cause.
var advice = []Advice{
	{
		CauseUnanswered, "The node sent an offer and has received no answer.", "",
		"PATCH the answer to the session URL, as application/sdp, within 30 seconds.", false,
	},
	{CauseNoICE, "No connectivity check has reached the media port.", openUDP, openUDP, false},
	{
		CausePrivateAddress, "The node offers a private address to a client on the internet.",
		publicAddress, publicAddress, false,
	},
	{
		CauseAddressFamily, "No connectivity check arrived. The client's request came by IPv4 or IPv6, and the node offers only addresses of the other version.",
		bothFamilies, bothFamilies, false,
	},
	{
		CauseICERefused, "Connectivity checks arrive, but not with this session's password.",
		"Give the encoder this session's answer, unchanged. A proxy or script that caches old answers causes this.",
		"Give the player this session's answer, unchanged. A proxy or script that caches old answers causes this.", false,
	},
	{
		CauseRelayRefused, "The TURN relay refused the session, and nothing reached the media port directly.",
		renewRelay, renewRelay, false,
	},
	{
		CauseOneWay, "Connectivity checks arrive, but the responses do not seem to reach the client: UDP passes in one direction only.",
		openOutbound, openOutbound, false,
	},
	{CauseDTLSTimeout, "The network path works, but the encryption handshake does not finish.", allowDTLS, allowDTLS, false},
	{
		CauseDTLSFailed, "The encryption handshake failed: the two sides could not agree on its parameters.",
		"Update the encoder: it needs DTLS 1.2 with an ECDHE cipher suite and extended master secret.",
		"Update the browser or player: it needs DTLS 1.2 with an ECDHE cipher suite and extended master secret.", false,
	},
	{
		CauseNoProfile, "The two sides have no SRTP protection profile in common.",
		"Configure the encoder to offer SRTP_AEAD_AES_128_GCM or SRTP_AES128_CM_HMAC_SHA1_80.",
		"Configure the player to offer SRTP_AEAD_AES_128_GCM or SRTP_AES128_CM_HMAC_SHA1_80.", false,
	},
	{CauseFingerprint, "The certificate in the handshake does not match the fingerprint in the SDP.", keepSDP, keepSDP, false},
	{
		CauseNoRTP, "The publisher is connected but has sent no media.",
		"Start the encoder, or choose a camera and a microphone. If the encoder reports that it is sending, look for a firewall that drops packets after the handshake.",
		"Playback starts automatically when the publisher sends media.", true,
	},
	{
		CauseUnknownPackets, "Media arrives with payload types or SSRCs that the offer did not announce.",
		"Send each track with the payload type in the answer, and with the SSRC in the offer if there is one.",
		"Playback resumes automatically. The publisher has been told what to change.", true,
	},
	{
		CauseSilent, "The publisher has stopped sending, although the connection is up.",
		"Check whether the encoder has hung or its sources were removed, then restart it.",
		"Playback resumes automatically when the publisher sends again.", true,
	},
	{
		CauseGaps, "The publisher's media keeps pausing or losing frames, so the picture freezes for all viewers.",
		"Check the connection and the processor load of the encoder or camera (OBS: View, Stats). Lower its bitrate, use a cable, or choose a faster preset.",
		atThePublisher, false,
	},
	{
		CauseTooSlow, "The publisher's media arrives more slowly than it plays, so it falls ever further behind.",
		"The encoder or its connection does not keep up (ffmpeg: speed below 1x). Choose a faster preset, or lower the resolution or the bitrate.",
		atThePublisher, false,
	},
	{
		CauseLossy, "Packets from the publisher keep being lost, so the picture freezes or breaks up for all viewers.",
		"Use a cable, or lower the bitrate. For SRT, raise the latency. For a camera, use TCP.",
		atThePublisher, false,
	},
	{
		CauseNodeOverloaded, "The node is overloaded, so media may stutter.",
		"The problem is at the server. Its operator should stop other programs on its machine, transcode fewer rooms, or add a node.",
		"The problem is at the server, not with your connection.", false,
	},
	{
		CauseNoVideo, "Only audio arrives: the announced video is not being sent.",
		"Check the camera or the video encoder. To publish audio only, leave video out of the offer.",
		"Video appears automatically when the publisher sends it.", false,
	},
	{
		CauseNoAudio, "Only video arrives: the announced audio is not being sent, or cannot be read.",
		"Check the microphone and the audio settings of the camera or encoder. To publish video only, turn its audio off. An RTSP player that connected before the audio began must reconnect.", "", false,
	},
	{
		CauseNoKeyframe, "The video has no keyframes, or too few: new viewers cannot start decoding it.",
		"Set the keyframe interval to 2 seconds (OBS: Output, Keyframe Interval; ffmpeg: -g). Turn off intra refresh and open GOP: browsers start H264 only at an IDR frame. " +
			"If the encoder sends no parameter sets, add them (ffmpeg with global headers: -bsf:v dump_extra=freq=keyframe).",
		"Wait for the next keyframe, or ask the publisher for a keyframe every 2 seconds, without intra refresh or open GOP.", false,
	},
	{
		CauseBFrames, "The video has B-frames, which browsers show in the wrong order.",
		"Switch B-frames off (OBS: Max B-frames 0 or tune zerolatency; ffmpeg: -bf 0; x265: bframes=0) and start again. " +
			"Or let the node repair them: it needs ffmpeg and, for WHIP, a room with transcoding. Until then it holds H264 back, but forwards H265.",
		"Ask the publisher to switch B-frames off, or the operator to check ffmpeg and the room's transcoding.", false,
	},
	{
		CauseHiddenFrames, "The AV1 video has hidden frames with timestamps of their own: Chromium-based browsers show only a few frames a second.",
		"Send whole temporal units, or use low-delay encoding (SVT-AV1: pred-struct=1:rc=2; libaom: lag-in-frames=0), and start again.",
		"Ask the publisher to use low-delay encoding.", false,
	},
	{
		CauseProfile, "The video has an H264 profile that this session did not offer: players without a decoder for it stay black.",
		"Encode 8-bit 4:2:0 video in the Baseline, Main or High profile (OBS: Color Format NV12; ffmpeg: -pix_fmt yuv420p).",
		"This player keeps requesting keyframes, so it probably cannot decode the video. Try another browser, or ask the publisher for H264 Baseline.", false,
	},
	{
		CauseDecodeFailed, "Video arrives, but the player cannot decode it.", "",
		"The player keeps requesting keyframes although it has received whole ones. Try another browser or player. If that fails too, ask the publisher to restart the encoder, or to use another encoder or codec.", false,
	},
	{
		CauseAudioCodec, "The audio is not played: WebRTC does not carry its format, and the node cannot convert it.",
		"Send mono or stereo AAC, with its sequence header on each connection, and install ffmpeg on the node (sluice doctor checks it). " +
			"Or send stereo Opus or G.711 at 8 kHz. The node's log names a format that it does not support.", "", false,
	},
	{CauseVideoCodec, "The video has a codec that WebRTC does not carry, such as MPEG-2 or MJPEG.", "Set the encoder or camera to H264 (ffmpeg: -c:v libx264).", "", false},
	{
		CauseMalformed, "The stream violates its protocol or exceeds a limit.",
		"Check the encoder's output format (ffmpeg: -f flv for RTMP, -f mpegts for SRT). The node's log has the details.", "", false,
	},
	{CauseNotLive, "Nothing is being published here.", "Start publishing.", "Playback starts automatically when a publisher connects.", true},
	{
		CauseCodecRefused, "This player did not offer the codec that is being published.",
		"Send a codec that your viewers' players offer. Support for video codecs differs between browsers and their builds. A room with transcoding converts the video.",
		"Try another browser or player, or ask the publisher for another codec. For H264, Firefox needs its OpenH264 plug-in, which Debian's build lacks by default.", false,
	},
	{
		CausePoorLink, "Packet loss is high: at least 5% for three seconds.",
		"Use a cable or move closer to the access point, and keep the bit rate below the connection's capacity.",
		"Use a cable, move closer to the access point, or choose a smaller layer: the stream exceeds the connection's capacity.", false,
	},
	{
		CausePathMTU, "Large packets are lost while small ones arrive: a link on the path has a small MTU.",
		"Set the encoder's packet size to 1000 bytes or less (ffmpeg: -pkt_size 1000), or correct the MTU of any VPN or tunnel on the path. Every firewall must allow ICMP.",
		"Try without the VPN, or correct the MTU of any tunnel on the path. Every firewall must allow ICMP.", false,
	},
	{
		CauseMediaBlocked, "The player is connected, but none of the media sent to it arrives.", "",
		"A firewall probably drops packets after the handshake. Try another network, or allow all UDP from the media port regardless of its content.", false,
	},
	{
		CauseMuted, "A moderator has muted this publication.",
		"Ask the room's moderator to end the mute.", "Playback resumes automatically when the mute ends.", false,
	},
	{
		CauseAddressChanged, "Media arrives from an address other than the one that was checked: a router has probably given the encoder a new port.",
		"Restart the encoder. If this happens often, make the router keep UDP bindings longer, or use an encoder that sends ICE consent checks.", "", true,
	},
	{
		CauseTCPStalled, "The TCP connection that carries the media has stalled.",
		"The stream probably exceeds the connection's capacity. Allow UDP to the media port: media over TCP waits for every lost packet.",
		"The stream probably exceeds the connection's capacity. Choose a smaller layer, or allow UDP to the media port: media over TCP waits for every lost packet.", false,
	},
	{
		CausePathLost, "Nothing arrives from the client any more, not even connectivity checks.",
		"The encoder has hung, or its network is down or has changed. Check both; most encoders reconnect automatically.",
		"The network is probably down or has changed. Check it; the player page reconnects automatically.", true,
	},
	{
		CauseConsentLost, "Nothing was received from the client for 30 seconds.",
		"Check the network, then publish again; most encoders do so automatically.",
		"Check the network, then play again; the player page does so automatically.", false,
	},
	{CausePeerClosed, "The client closed the connection.", noAction, noAction, false},
	{CauseDeleted, "The session was ended by its owner.", noAction, noAction, false},
	{CauseReplaced, "Another publisher has taken over.", "Stop the other publisher, or publish under another name.", "", false},
	{CauseBusy, "Another publisher is using this publication.", "Use another publication name, or wait until the other publisher stops.", "", false},
	{CauseRoomEnded, "The room has ended.", "Publish again to reopen it.", "Try again when the room has a publisher.", false},
	{CauseKicked, "A moderator ended the session.", askModerator, askModerator, false},
	{
		CauseExpired, "The token that the session was opened with has expired.",
		"Publish with a new token. To avoid the interruption, POST a new token to the session URL followed by /refresh before the old one expires.",
		"Play with a new token. To avoid the interruption, POST a new token to the session URL followed by /refresh before the old one expires.", false,
	},
	{CauseRevoked, "The token that the session was opened with was revoked.", askIssuer, askIssuer, false},
	{CauseTooMany, "The publisher used more SSRCs than any encoder needs, or the client opened more than 16 data channels.", "Send one stream per track, without changing SSRCs. Keep one data channel open.", "", false},
	{
		CauseOverloaded, "The node is short of capacity, and this client or room uses the most.",
		"Send fewer streams or a lower bit rate, or ask the operator for a larger node.", "Close other players and try again, or ask the operator for a larger node.", false,
	},
	{CauseDrained, "The node was stopped.", "Connect again: another node, or the same one, takes over.", pageReconnects, false},
	{
		CauseSuperseded, "Another node took over the room while this node was cut off.",
		"Publish again; most encoders do so automatically.", pageReconnects, false,
	},
	{
		CauseNodeLost, "The node that served the session is gone.",
		"Publish again: another node takes over. Restart encoders that do not notice the failure.", pageReconnects, false,
	},
	{CauseInternal, "An internal error occurred on the server.", retryOrReport, retryOrReport, false},
}

// Advices returns the advice for every cause.
func Advices() []Advice { return append([]Advice(nil), advice...) }

// Advice returns the advice for c. It reports false if c is not a known cause.
func (c Cause) Advice() (Advice, bool) {
	for i := range advice {
		if advice[i].Cause == c {
			return advice[i], true
		}
	}
	return Advice{}, false
}

// IsSilent reports whether no media flows in a session with this cause.
func (c Cause) IsSilent() bool {
	a, _ := c.Advice()
	return a.Silent
}
