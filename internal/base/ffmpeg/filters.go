package ffmpeg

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
