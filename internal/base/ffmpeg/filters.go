package ffmpeg

import "fmt"

// ToBT601 returns the end of a scale filter with an algorithm such as "bicubic", and the filters that
// follow it. They yield yuv420p with the limited range and the matrix of BT.601.
//
// Without accurate_rnd, a change of the matrix darkens the picture by up to 3 of 255. The scaler of
// ffmpeg 5.1 leaves the frames labelled with their old matrix.
func ToBT601(algorithm string) string {
	return ":flags=" + algorithm + "+accurate_rnd:out_range=tv:out_color_matrix=bt601,format=yuv420p,setparams=colorspace=bt470bg"
}

// ToJPEG is like ToBT601 with the full range, which JPEG requires.
const ToJPEG = ":flags=bicubic+accurate_rnd:out_range=pc:out_color_matrix=bt601,format=yuvj420p"

// SetColor returns the filter that labels frames with code points of ITU-T H.273 and a range: 1 for
// limited, or 2 for full. With the range 0 it leaves them alone. A container's labels are not enough,
// because the decoder of VP8 replaces them.
func SetColor(primaries, transfer, matrix, sampleRange uint8) string {
	if sampleRange == 0 {
		return "null"
	}
	return fmt.Sprintf("setparams=color_primaries=%d:color_trc=%d:colorspace=%d:range=%d", primaries, transfer, matrix, sampleRange)
}

// Rotate returns the filters that turn a picture clockwise by 0, 90, 180 or 270 degrees.
func Rotate(degrees int) string {
	switch degrees {
	case 90:
		return "transpose=clock"
	case 180:
		return "hflip,vflip"
	case 270:
		return "transpose=cclock"
	}
	return "null"
}
