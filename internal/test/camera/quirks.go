package camera

import (
	"math/rand/v2"
	"slices"
)

// Quirk is a way in which a Device departs from the standards.
type Quirk string

// Quirks with which a Device still plays.
const (
	GarbageInSDP    Quirk = "garbage in the SDP"
	WrongCodec      Quirk = "the SDP confuses H264 and H265"
	NoRTPMap        Quirk = "the video has no rtpmap"
	WrongVideoType  Quirk = "the video has another payload type"
	WrongAudioType  Quirk = "the audio has another payload type"
	OddTransport    Quirk = "the Transport header lacks TCP and has flaws"
	OtherChannels   Quirk = "the server chooses the channels"
	UDPOnly         Quirk = "SETUP for TCP gets 461"
	Reordered       Quirk = "after a second datagrams are swapped and repeated"
	PrivatePackets  Quirk = "private packets have the number of the next"
	NumberedPrivate Quirk = "private packets use up a number"
	PrivateUnits    Quirk = "frames have a NAL unit of an unspecified type"
	SharedNumbers   Quirk = "over TCP both tracks use one counter"
	SkippedNumbers  Quirk = "a number is skipped each second"
	EarlySets       Quirk = "parameter sets are marked and have the previous timestamp"
	StartCodes      Quirk = "single NAL units have start codes"
	SlowVideoClock  Quirk = "the video clock is slow"
	FastVideoClock  Quirk = "the video clock is fast"
	AudioAt90kHz    Quirk = "the audio is stamped at 90 kHz"
	NoReports       Quirk = "there are no sender reports"
	Jitter          Quirk = "packets are up to 30 ms late"
)

// SilentTCP is a quirk with which a Device plays only at the second attempt.
const SilentTCP Quirk = "TCP is accepted, but only UDP carries media"

// Quirks that cost a Device one of its tracks.
const (
	NoKeyframes  Quirk = "the video has no keyframes"
	NoVideo      Quirk = "the video has no packets"
	NoAudio      Quirk = "the audio has no packets"
	AudioRefused Quirk = "SETUP for the audio gets 404"
	OtherSender  Quirk = "datagrams come from another address"
)

// Harmless returns the quirks with which a Device still plays.
func Harmless() []Quirk {
	return []Quirk{
		GarbageInSDP, WrongCodec, NoRTPMap, WrongVideoType, WrongAudioType, OddTransport, OtherChannels, UDPOnly, Reordered,
		PrivatePackets, NumberedPrivate, PrivateUnits, SharedNumbers, SkippedNumbers, EarlySets, StartCodes,
		SlowVideoClock, FastVideoClock, AudioAt90kHz, NoReports, Jitter,
	}
}

// Combine returns about a third of the harmless quirks.
func Combine(seed uint64) []Quirk {
	random := rand.New(rand.NewPCG(seed, 0))
	return slices.DeleteFunc(Harmless(), func(Quirk) bool { return random.IntN(3) > 0 })
}
