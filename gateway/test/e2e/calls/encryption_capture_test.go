//go:build e2e && long && linux

package calls_test

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"os/exec"
	"slices"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

// openFrame decrypts a frame of the room "secret" as docs/reference/encryption.md describes. It
// also returns the SFrame header, which determines the key and the nonce.
func openFrame(t *testing.T, s gatewaytest.Sample) (plain []byte, header string) {
	t.Helper()
	check := func(b []byte, err error) []byte {
		t.Helper()
		if err != nil {
			t.Fatalf("%s frame %x: %v", s.Codec, s.Data[:min(len(s.Data), 24)], err)
		}
		return b
	}
	prefix := s.Data[:map[byte]int{0xfb: 2, 0xf1: 3, 0xf0: 10}[s.Data[0]]]
	sframe := s.Data[len(prefix):]
	length := 1
	field := func(bits byte) []byte { // eight bytes
		value := []byte{bits}
		if bits >= 8 {
			value = sframe[length : length+int(bits)-7]
			length += len(value)
		}
		return append(make([]byte, 8-len(value)), value...)
	}
	kid := string(field(sframe[0] >> 4))
	ctr := field(sframe[0] & 0x0f)
	baseKey := check(hkdf.Key(sha256.New, check(base64.RawURLEncoding.DecodeString(callKey)), []byte("secret"), "Sluice 1 media"+kid, 32))
	nonce := check(hkdf.Key(sha256.New, baseKey, nil, "SFrame 1.0 Secret salt "+kid+"\x00\x04", 12))
	for i, b := range ctr {
		nonce[4+i] ^= b
	}
	block, err := aes.NewCipher(check(hkdf.Key(sha256.New, baseKey, nil, "SFrame 1.0 Secret key "+kid+"\x00\x04", 16)))
	check(nil, err)
	gcm, err := cipher.NewGCM(block)
	check(nil, err)
	return check(gcm.Open(nil, nonce, sframe[length:], slices.Concat(sframe[:length], prefix))), string(sframe[:length])
}

// ivfFile returns VP8 frames as an IVF file of 320x180 at 10 frames a second.
func ivfFile(frames [][]byte) []byte {
	file := append([]byte("DKIF\x00\x00\x20\x00VP80\x40\x01\xb4\x00\x0a\x00\x00\x00\x01"), make([]byte, 11)...)
	for i, frame := range frames {
		file = binary.LittleEndian.AppendUint32(file, uint32(len(frame)))
		file = append(binary.LittleEndian.AppendUint64(file, uint64(i)), frame...)
	}
	return file
}

// oggFile returns Opus packets of 20 ms as an Ogg file (RFC 7845). pion's writer refuses
// invalid packets.
func oggFile(packets [][]byte) (file []byte) {
	headers := [][]byte{[]byte("OpusHead\x01\x02\x00\x00\x80\xbb\x00\x00\x00\x00\x00"), append([]byte("OpusTags"), make([]byte, 8)...)}
	for i, packet := range append(headers, packets...) {
		page := append([]byte("OggS"), make([]byte, 22)...)
		if i == 0 {
			page[5] = 2 // the first page
		}
		binary.LittleEndian.PutUint64(page[6:], uint64(960*max(0, i-1)))
		binary.LittleEndian.PutUint32(page[18:], uint32(i))
		lacing := append(bytes.Repeat([]byte{255}, len(packet)/255), byte(len(packet)%255))
		page = slices.Concat(page, []byte{byte(len(lacing))}, lacing, packet)
		var crc uint32
		for _, b := range page {
			crc ^= uint32(b) << 24
			for range 8 {
				crc = crc<<1 ^ crc>>31*0x04c11db7
			}
		}
		binary.LittleEndian.PutUint32(page[22:], crc)
		file = append(file, page...)
	}
	return file
}

// decodedBytes returns the size of the pictures or samples that ffmpeg decodes from frames.
func decodedBytes(t *testing.T, codec string, frames [][]byte) int {
	t.Helper()
	container, format := ivfFile, "rawvideo"
	if codec == "opus" {
		container, format = oggFile, "s16le"
	}
	cmd := exec.CommandContext(t.Context(), gatewaytest.Tool(t, "ffmpeg"), "-loglevel", "quiet", "-i", "-", "-f", format, "-")
	cmd.Stdin = bytes.NewReader(container(frames))
	out, _ := cmd.Output() // it fails if nothing can be decoded
	return len(out)
}

// A viewer with a valid token receives the frames. Only the key makes them decodable.
func TestE2EEncryptedCapture(t *testing.T) {
	r := startEncryptedRoom(t, `"e2ee":true`)
	ann := r.meet("Ann", encryptedCamera, callKey)
	headers := make(map[string]bool)
	for range 2 {
		ann.Until(`window.sluice.call?.session && window.sluice.call.camera.state === 'connected'`)
		var publication string
		ann.Run(`window.sluice.call.room.publications[0].publication`, &publication)
		viewer := gatewaytest.ViewBy(t, r.node.URL, "secret/"+publication, gatewaytest.Way{Token: "watch-key"}, fixture.CodecNamed(t, "VP8"), fixture.CodecNamed(t, "opus"))
		captured, decrypted := make(map[string][][]byte), make(map[string][][]byte)
		for len(captured["VP8"]) < 30 || len(captured["opus"]) < 100 {
			s := fixture.NextFrame(t, viewer)
			plain, header := openFrame(t, s)
			if s.Data[0] == 0xf0 && slices.ContainsFunc(captured["VP8"], func(f []byte) bool { return bytes.Equal(f, s.Data) }) {
				continue // the keyframe cache may be sent again
			}
			if headers[header] {
				t.Fatalf("the header %x was used twice", header)
			}
			headers[header] = true
			captured[s.Codec], decrypted[s.Codec] = append(captured[s.Codec], s.Data), append(decrypted[s.Codec], plain)
		}
		viewer.Close(t)
		if captured["VP8"][0][0] != 0xf0 {
			t.Error("the viewer did not start at a keyframe")
		}
		for codec := range captured {
			without, with := decodedBytes(t, codec, captured[codec]), decodedBytes(t, codec, decrypted[codec])
			t.Logf("%d frames of %s: ffmpeg decodes %d bytes without the key and %d with it", len(captured[codec]), codec, without, with)
			if without != 0 || with < 300_000 {
				t.Errorf("%s: want nothing without the key, and the media with it", codec)
			}
		}
		ann.NavigateBy(`location.reload()`) // the counter starts again, under another key ID
	}
}
