package matroska

import (
	"fmt"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

// StreamHeader returns the start of a live stream with one track: a segment of unknown
// size whose timestamps are in milliseconds. [AppendStreamFrame] adds the frames.
// Besides the codecs of package frames, it accepts "L16" (16-bit big-endian PCM), "MP3",
// and "AAC" with its AudioSpecificConfig.
// frameDuration is the typical duration of a frame, or 0 if unknown.
func StreamHeader(t frames.Track, frameDuration time.Duration) ([]byte, error) {
	b := appendDocType(nil, "matroska")
	b = append(appendID(b, idSegment), 0xFF) // all ones: unknown size

	b, body := beginElement(b, idInfo)
	b = appendUint(b, idTimestampScale, uint64(time.Millisecond), 4)
	b = appendString(b, idMuxingApp, "Sluice")
	b = appendString(b, idWritingApp, "Sluice")
	endElement(b, body)

	b, body = beginElement(b, idTracks)
	b, err := appendTrack(b, 1, t, frameDuration)
	if err != nil {
		return nil, fmt.Errorf("matroska: %w", err)
	}
	endElement(b, body)
	return b, nil
}

// AppendStreamFrame appends a frame of less than 255 MiB to a live stream. The frame has
// a cluster of its own, so that a reader does not wait for the next one.
func AppendStreamFrame(b []byte, millis uint64, key bool, data []byte) []byte {
	b, cluster := beginElement(b, idCluster)
	b = appendUint(b, idTimestamp, millis, 8)
	b = append(appendBlock(b, 0, key, 0, len(data)), data...)
	endElement(b, cluster)
	return b
}
