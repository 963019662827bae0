package web

import "slices"

// Advice explains a problem to a viewer, a publisher or a participant. It is sent with the
// problem, so that a player need not carry the texts of all problem types.
type Advice struct {
	Title  string `json:"title"`
	Detail string `json:"detail"`
	// Next is empty where waiting helps, because only the client knows whether it
	// tries again by itself.
	Next string `json:"next,omitempty"`
	// AskToken is set if another token or a password may help.
	AskToken bool `json:"ask_token,omitempty"`
}

// AdviceFor returns the advice for a problem of the named type with the given detail,
// or nil if the type has none.
func AdviceFor(name, detail string) *Advice {
	text, found := adviceTexts[name]
	if !found {
		return nil
	}
	if text.detail != ownDetail {
		detail = text.detail
	}
	return &Advice{Title: text.title, Detail: detail, Next: text.next, AskToken: slices.Contains(credentialProblems, name)}
}

var credentialProblems = []string{
	"invalid-token", "token-expired", "token-revoked", "token-not-yet-valid", "join-refused", "identity-reserved", "room-not-found",
}

const (
	ownDetail    = "{detail}" // stands for the problem's detail, which names specifics
	otherBrowser = "Update the browser, or try another one."
)

var adviceTexts = map[string]struct{ title, detail, next string }{
	// Access.
	"invalid-token":        {"Wrong password or token.", "The gateway does not accept it for this room.", "Check it and enter it again, or ask for a new link."},
	"token-expired":        {"Your access has expired.", "The token or link was valid for a limited time.", "Ask for a new one, or enter the room’s password."},
	"token-revoked":        {"Your access was revoked.", "A moderator has removed you, or has withdrawn what you came with.", "Enter the password if you have it, or ask for a new link."},
	"token-not-yet-valid":  {"Your token is not valid yet.", "Its time has not begun, or the clock of its issuer is wrong.", "Try again later, or ask for a new one."},
	"ticket-refused":       {"The redirect to another node has failed.", "Its ticket has expired or was used before.", "Try again."},
	"join-refused":         {"This invite is not valid.", "It has expired, it or your access was revoked, or the link is incomplete.", "Ask for a new link."},
	"auth-unavailable":     {"Your access cannot be checked at the moment.", "The service that verifies tokens does not respond.", ""},
	"too-many-passwords":   {"Too many wrong passwords.", "The room accepts five wrong attempts a minute.", ""},
	"too-many-failures":    {"Too many requests from your network were refused.", "A password or token may be wrong.", ""},
	"identity-reserved":    {"This identity belongs to a member.", "Only that member’s token may use it.", "Enter that token, or remove “identity” from the address."},
	"publication-reserved": {"This publication name belongs to a member.", "Only that member may publish under it.", "Choose another name."},
	"room-locked":          {"The room is locked.", "It does not accept new participants.", "Ask a moderator to unlock it, then try again."},
	"not-admitted":         {"This room has a waiting room.", "A moderator admits each person.", "Ask the host for the link to the meeting, and join there."},
	"admission-denied":     {"A moderator did not admit you.", "", "Ask the host before you join again."},
	"origin-refused":       {"This page may not use the gateway.", "The gateway does not know the address at which the page was opened.", "Ask its operator to set “--url” or “--cors-origins”."},
	"proxy-refused":        {"The gateway serves only its own machine.", "It has no authentication, and this request came through a proxy.", "Ask its operator to set up authentication."},
	"https-required":       {"The gateway requires HTTPS.", "", "Open this address with https."},

	// The room.
	"not-found":              {"This address is not valid.", "A name has 1 to 64 letters, digits, dots, dashes and underscores.", "Check the link."},
	"room-not-found":         {"There is no such room.", "It has ended or was deleted, or the name is wrong.", "Check the link."},
	"not-live":               {"This stream is offline.", "Playback starts automatically when it goes live.", ""},
	"publication-busy":       {"This publication name is already in use.", "This room has a live publication of the same name.", "Choose another publication name, or try again when the other one has stopped."},
	"room-encrypted":         {"This room is end-to-end encrypted.", "Only the participants of its call can see and hear it.", "Ask a participant for the link to the call, which has the key."},
	"room-moved":             {"The room has moved to another node.", "", "Try again."},
	"hls-off":                {"This room is not available as HLS.", "Its settings do not allow that.", "Ask its administrator to turn on HLS, or remove “mode=hls” from the link."},
	"hls-unavailable":        {"This stream cannot be played here.", "The publisher is sending it in a format that this player cannot receive.", "Playback starts automatically when that changes."},
	"hls-stalled":            {"The stream does not advance.", "The publisher has stopped, or has lost its connection.", ""},
	"dvr-off":                {"This room stores no video.", "DVR is turned off, or there is no such room.", "Watch it live, or ask its administrator."},
	"store-unavailable":      {"The stored video cannot be reached.", "The object store does not respond.", ""},
	"transcoder-unavailable": {"The gateway cannot convert this video.", ownDetail, ""},

	// Limits.
	"room-full":             {"The room is full.", "It has reached its limit of viewers or publications.", ""},
	"room-limit":            {"The gateway cannot open another room.", "It has reached its limit of rooms.", ""},
	"too-many-rooms":        {"Rooms are being created too fast.", "", ""},
	"too-many-sessions":     {"You have too many connections.", "Close other tabs or players that use the same token or network.", ""},
	"too-many-participants": {"The meeting has too many participants.", "Close other tabs in which you have joined.", ""},
	"too-many-listeners":    {"Too many people follow this room.", "Close other tabs that show it.", ""},
	"waiting-room-full":     {"Too many people are waiting.", "", ""},
	"too-many-requests":     {"This page has sent too many requests.", "", ""},
	"too-many-messages":     {"Too many messages at once.", "", ""},
	"too-large":             {"This is too long to send.", "", "Shorten it."},
	"too-slow":              {"The request took too long to arrive.", "Your connection is slow.", ""},
	"field-invalid":         {"The gateway does not accept this input.", ownDetail, "Correct it and try again."},
	"query-malformed":       {"The address has an invalid parameter.", ownDetail, "Check the link."},

	// Offers that depend on the browser.
	"sdp-no-common-codec": {"The gateway supports none of the offered codecs.", ownDetail, "Choose another codec and start again."},
	"sdp-simulcast":       {"The gateway does not support this browser’s simulcast.", "", "Turn simulcast off, or try another browser."},
	"sdp-too-complex":     {"This browser offers too many codecs.", "", otherBrowser},
	"sdp-malformed":       {"The gateway cannot read this browser’s offer.", "An extension or a proxy may have changed it.", otherBrowser},
	"sdp-ice":             {"This browser’s connection settings are not valid.", "An extension may restrict WebRTC.", otherBrowser},
	"dtls-fingerprint":    {"This browser’s certificate cannot be used.", "", otherBrowser},

	// The node.
	"overloaded":           {"The gateway is overloaded.", "It has no capacity at the moment.", ""},
	"starting":             {"The gateway is starting.", "", ""},
	"stopping":             {"The gateway is shutting down.", "", ""},
	"timed-out":            {"The gateway is too busy to respond.", "It may still apply a change.", ""},
	"node-unreachable":     {"The node that has this room does not respond.", "If it has failed, another takes over within seconds.", ""},
	"registry-unavailable": {"The cluster accepts no changes at the moment.", "Too few of its nodes are running, or a disk is full.", ""},
	"too-many-hops":        {"The room is moving between nodes.", "", ""},
	"internal":             {"The gateway has an internal error.", "Its log has the cause.", ""},
}
