package mp4

import "slices"

// maxAACConfig keeps the length of each descriptor within one byte.
const maxAACConfig = 64

// streamDescriptor returns the ES_Descriptor of an AudioSpecificConfig (ISO/IEC 14496-1 section 7.2.6.5).
func streamDescriptor(config []byte) []byte {
	const stream, decoder, specific, syncLayer = 3, 4, 5, 6 // tags
	const mpeg4Audio, audioStream, inMP4 = 0x40, 0x15, 2
	descriptor := func(tag byte, parts ...[]byte) []byte {
		body := slices.Concat(parts...)
		return append([]byte{tag, byte(len(body))}, body...)
	}
	idAndFlags, unknownRates := make([]byte, 3), make([]byte, 11)
	return descriptor(stream, idAndFlags,
		descriptor(decoder, []byte{mpeg4Audio, audioStream}, unknownRates, descriptor(specific, config)),
		descriptor(syncLayer, []byte{inMP4}))
}

// readStreamDescriptor returns the configuration in an esds box with the result of streamDescriptor.
func readStreamDescriptor(esds fields) []byte {
	const beforeLength = 21
	esds.version()
	esds.take(beforeLength)
	return esds.take(int(esds.take(1)[0]))
}
