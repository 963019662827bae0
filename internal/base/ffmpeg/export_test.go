package ffmpeg

// UseLoopback makes t connect further pipes as it does on Windows.
func (t *Tool) UseLoopback(use bool) { t.loopback = use }
