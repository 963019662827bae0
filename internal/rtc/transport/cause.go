package transport

// Cause identifies why a transport ended its session, or what is wrong with its
// connection. Each value equals the session.Cause of the same name, which documents it.
type Cause string

// The causes that a transport reports or refines.
const (
	CauseNoICE          Cause = "no-ice"
	CausePrivateAddress Cause = "address-private"
	CauseAddressFamily  Cause = "address-family"
	CauseICERefused     Cause = "ice-refused"
	CauseRelayRefused   Cause = "relay-refused"
	CauseOneWay         Cause = "udp-one-way"
	CauseDTLSTimeout    Cause = "dtls-timeout"
	CauseDTLSFailed     Cause = "dtls-failed"
	CauseNoProfile      Cause = "no-srtp-profile"
	CauseFingerprint    Cause = "fingerprint-differs"
	CauseNoRTP          Cause = "no-rtp"
	CauseUnknownPackets Cause = "packets-unknown"
	CauseSilent         Cause = "publisher-silent"
	CauseNoVideo        Cause = "no-video"
	CauseProfile        Cause = "profile-differs"
	CauseDecodeFailed   Cause = "decode-failed"
	CausePoorLink       Cause = "poor-link"
	CausePathMTU        Cause = "path-mtu"
	CauseMediaBlocked   Cause = "media-blocked"
	CauseAddressChanged Cause = "address-changed"
	CauseTCPStalled     Cause = "tcp-stalled"
	CausePathLost       Cause = "path-lost"
	CauseConsentLost    Cause = "consent-lost"
	CausePeerClosed     Cause = "closed-by-peer"
	CauseReplaced       Cause = "replaced"
	CauseTooMany        Cause = "too-many-streams"
	CauseInternal       Cause = "internal"
)
