package protect

// windowBits is the capacity of a replayWindow, in packets.
const windowBits = 1024

// replayWindow records the recent indexes of a stream (RFC 3711 section 3.3.2). The zero
// value has seen none.
type replayWindow struct {
	highest uint64
	seen    [windowBits / 64]uint64 // a ring of bits, by index modulo windowBits
	isStale bool                    // highest is from another process, and may be far behind
}

// allows reports whether index is new and less than size behind the highest. size must not
// exceed windowBits.
func (w *replayWindow) allows(index, size uint64) bool {
	word, bit := w.locate(index)
	return index > w.highest || w.highest-index < size && *word&bit == 0
}

// add records an index that the window allows.
func (w *replayWindow) add(index uint64) {
	w.isStale = false
	if index >= w.highest+windowBits {
		*w = replayWindow{highest: index}
	}
	for w.highest < index {
		w.highest++
		word, bit := w.locate(w.highest)
		*word &^= bit
	}
	word, bit := w.locate(index)
	*word |= bit
}

func (w *replayWindow) locate(index uint64) (word *uint64, bit uint64) {
	return &w.seen[index%windowBits/64], 1 << (index % 64)
}
