// Package ffmpegcmd is the source of the ffmpeg commands that Sluice prints.
// Its test keeps the commands in documents and scripts the same.
package ffmpegcmd

import "strings"

// SendBuffer is the value of -ts_buffer_size. With the default socket buffer,
// ffmpeg exits when a large keyframe meets a link that is slower than loopback.
const SendBuffer = "4000000"

// encoding selects H264 that every decoder accepts, without the encoder's
// look-ahead of a second or more, and the only Opus format that the muxer takes.
// -bufsize keeps a keyframe small enough for Linux's default limit on SendBuffer.
var encoding = []string{
	"-c:v libx264 -profile:v baseline -pix_fmt yuv420p",
	"-preset veryfast -tune zerolatency -bf 0 -g 60",
	"-maxrate 2500k -bufsize 1250k",
	"-c:a libopus -ar 48000 -ac 2",
}

// Publish returns a command that publishes a file by WHIP, in parts that fit on
// a short line. The arguments are inserted without quoting.
func Publish(file, token, url string) []string {
	parts := append([]string{"ffmpeg -re -i " + file}, encoding...)
	return append(parts, "-ts_buffer_size "+SendBuffer, "-f whip -authorization "+token, url)
}

// TestPattern returns the beginnings of two commands that publish a generated picture and tone.
// whip lacks the token and the URL. aac, for RTMP and SRT, lacks the format and the URL.
func TestPattern() (whip, aac string) {
	video := "ffmpeg -re -f lavfi -i testsrc2=size=640x360:rate=30 -re -f lavfi -i sine " + strings.Join(encoding[:len(encoding)-1], " ")
	return video + " " + encoding[len(encoding)-1] + " -ts_buffer_size " + SendBuffer + " -f whip -authorization", video + " -c:a aac"
}
