package camera

import (
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/nalu"
)

const (
	maxPayload     = 1200
	reportInterval = 3 * time.Second
	privateType    = 50
)

// stream sends the media of one connection of a Device.
type stream struct {
	*connection
	sequences [2]uint16
	delayed   []byte // a datagram of the video that follows the next
}

func (s *stream) run(ctx context.Context) {
	began, random := time.Now(), rand.New(rand.NewPCG(1, 1))
	s.sequences = [2]uint16{65400, 7000}
	var sent [2]int
	var nextReport time.Duration
	for {
		track, at := video, time.Duration(sent[video])*s.Video.Interval
		due := at
		if end := time.Duration(sent[audio]+1) * s.Audio.Interval; s.targets[audio] != nil && end < at {
			track, at, due = audio, end-s.Audio.Interval, end
		}
		if s.has(Jitter) {
			due += time.Duration(random.IntN(30)) * time.Millisecond
		}
		if retry.Sleep(ctx, time.Until(began.Add(due))) != nil {
			return
		}
		if at >= nextReport && !s.has(NoReports) {
			nextReport += reportInterval
			s.report(began, at)
		}
		switch {
		case track == audio && !s.has(NoAudio):
			s.send(audio, s.payloadType(audio), at, true, s.Audio.Frame(sent[audio]))
		case track == video && !s.has(NoVideo):
			s.sendPicture(sent[video], at)
		}
		sent[track]++
	}
}

func (s *stream) payloadType(track int) uint8 {
	if track == video && s.has(WrongVideoType) || track == audio && s.has(WrongAudioType) {
		return uint8(106 + track)
	}
	return uint8(96 + track)
}

// timestamp returns that of a time. Those of the video wrap after two seconds.
func (s *stream) timestamp(track int, at time.Duration) uint32 {
	rate := 90000.0
	if track == audio && !s.has(AudioAt90kHz) {
		rate, _ = strconv.ParseFloat(strings.Split(s.Audio.RTPMap, "/")[1], 64)
	}
	if track == video && s.has(SlowVideoClock) {
		rate *= 21.0 / 25
	}
	if track == video && s.has(FastVideoClock) {
		rate *= 1.25
	}
	return uint32(int64(math.Round(at.Seconds()*rate)) - 180000)
}

func (s *stream) report(began time.Time, at time.Duration) {
	for track, target := range s.targets {
		if target != nil {
			packet, _ := rtcp.SenderReport{SSRC: uint32(track + 1), NTPTime: rtptime.NTP(began.Add(at)), RTPTime: s.timestamp(track, at)}.Marshal()
			s.write(target[1], packet)
		}
	}
}

func (s *stream) sendPicture(n int, at time.Duration) {
	if n%30 == 10 {
		s.disturbNumbers(at - s.Video.Interval)
	}
	isH265, units := strings.HasPrefix(s.Video.RTPMap, "H265"), slices.Collect(nalu.AnnexB(s.Video.Frame(n)))
	if s.has(PrivateUnits) {
		units = slices.Insert(units, len(units)-1, []byte{0x7e, 0x01, 0x55}) // type 30 in H264, and 63 in H265
	}
	for i, unit := range units {
		kind := int(nalu.H264Type(unit))
		isSet, isKey := kind == 7 || kind == 8, kind == 5
		if isH265 {
			kind = int(nalu.H265Type(unit))
			isSet, isKey = kind >= 32 && kind <= 34, kind >= 16 && kind <= 21
		}
		switch {
		case isKey && s.has(NoKeyframes):
		case isSet && s.has(EarlySets):
			s.sendUnit(unit, isH265, at-s.Video.Interval, true)
		default:
			s.sendUnit(unit, isH265, at, i == len(units)-1)
		}
	}
}

func (s *stream) disturbNumbers(at time.Duration) {
	if s.has(NumberedPrivate) {
		s.send(video, privateType, at, true, make([]byte, 15))
	}
	if s.has(PrivatePackets) {
		s.send(video, privateType, at, true, make([]byte, 15))
		s.sequences[video]--
	}
	if s.has(SkippedNumbers) {
		s.sequences[video] += 3
	}
}

// sendUnit sends a NAL unit whole or in fragments.
func (s *stream) sendUnit(unit []byte, isH265 bool, at time.Duration, marker bool) {
	const start, end = 0x80, 0x40
	if len(unit) <= maxPayload {
		if s.has(StartCodes) {
			unit = append([]byte(nalu.StartCode), unit...)
		}
		s.send(video, s.payloadType(video), at, marker, unit)
		return
	}
	header, flags := []byte{unit[0]&0xe0 | 28}, start|byte(nalu.H264Type(unit))
	if isH265 {
		header, flags = []byte{49 << 1, unit[1]}, start|byte(nalu.H265Type(unit))
	}
	pieces := slices.Collect(slices.Chunk(unit[len(header):], maxPayload-len(header)-1))
	for i, piece := range pieces {
		if i == len(pieces)-1 {
			flags |= end
		}
		s.send(video, s.payloadType(video), at, marker && flags&end != 0, slices.Concat(header, []byte{flags}, piece))
		flags &^= start
	}
}

func (s *stream) send(track int, payloadType uint8, at time.Duration, marker bool, payload []byte) {
	sequence := &s.sequences[track]
	if s.has(SharedNumbers) && !s.overUDP {
		sequence = &s.sequences[video]
	}
	*sequence++
	header := rtp.Header{Version: 2, Marker: marker, PayloadType: payloadType, SequenceNumber: *sequence, Timestamp: s.timestamp(track, at), SSRC: uint32(track + 1)}
	packet, _ := rtp.Packet{Header: header, Payload: payload}.Marshal()
	if s.has(Reordered) && s.overUDP && !marker && at > time.Second && *sequence%7 == 0 {
		s.delayed = packet
		return
	}
	s.write(s.targets[track][0], packet)
	if s.delayed != nil {
		s.write(s.targets[video][0], s.delayed)
		s.write(s.targets[video][0], s.delayed)
		s.delayed = nil
	}
}
