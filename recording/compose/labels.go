package compose

import (
	"bytes"
	"fmt"
	"image"
	"image/color"
	"image/draw"
	"image/png"
	"strings"
	"unicode"

	"golang.org/x/image/font"
	"golang.org/x/image/font/gofont/gomedium"
	"golang.org/x/image/font/opentype"
	"golang.org/x/image/math/fixed"
	"golang.org/x/text/unicode/norm"
)

var (
	backgroundColor = color.NRGBA{0x12, 0x14, 0x18, 0xff}
	tileColor       = color.NRGBA{0x2b, 0x30, 0x3a, 0xff} // of a tile without video
	labelColor      = color.NRGBA{0, 0, 0, 0xa0}
)

// maxLabel is more characters than fit on any tile.
const maxLabel = 128

func hex(c color.NRGBA) string { return fmt.Sprintf("0x%02x%02x%02x", c.R, c.G, c.B) }

// painter draws text on a transparent image.
type painter struct {
	*image.RGBA
	font *opentype.Font
}

// drawLabels returns a PNG to lay over a scene: the names, and the tiles that have no video.
func drawLabels(canvas image.Point, sc *scene) ([]byte, error) {
	f, err := opentype.Parse(gomedium.TTF)
	if err != nil {
		return nil, fmt.Errorf("read the font: %w", err)
	}
	p := painter{image.NewRGBA(image.Rectangle{Max: canvas}), f}
	for _, t := range sc.tiles {
		name := p.nameOf(t.source)
		if t.hasVideo {
			area := t.pictureArea()
			p.text(name, min(max(t.cell.Dy()/18, canvas.Y/56), canvas.Y/36), area, labelColor, func(size image.Point) image.Point {
				return image.Pt(area.Min.X, area.Max.Y-size.Y)
			})
			continue
		}
		draw.Draw(p, t.cell, image.NewUniform(tileColor), image.Point{}, draw.Src)
		p.text(name, max(t.cell.Dy()/10, canvas.Y/48), t.cell, tileColor, func(size image.Point) image.Point {
			return t.cell.Min.Add(t.cell.Size().Sub(size).Div(2))
		})
	}
	if sc.hidden > 0 {
		p.text(fmt.Sprintf("+%d more", sc.hidden), canvas.Y/40, p.Rect, labelColor, func(size image.Point) image.Point {
			return image.Pt(canvas.X-size.X, 0)
		})
	}
	var out bytes.Buffer
	err = (&png.Encoder{CompressionLevel: png.BestSpeed}).Encode(&out, p.RGBA)
	return out.Bytes(), err
}

// pictureArea returns the part of the cell that the largest frame of the tile's video covers.
func (t tile) pictureArea() image.Rectangle {
	v, size := t.source.video, t.cell.Size()
	if frame := unrotated(image.Pt(v.Width, v.Height), v.Rotation); frame.X > 0 && frame.Y > 0 {
		size = image.Pt(min(size.X, size.Y*frame.X/frame.Y), min(size.Y, size.X*frame.Y/frame.X))
	}
	return image.Rectangle{Max: size}.Add(t.cell.Min).Add(t.cell.Size().Sub(size).Div(2))
}

// nameOf returns the first of a part's display name, identity and publication that the font can
// show. It has the Latin, Greek and Cyrillic scripts; symbols that it lacks are left out.
func (p painter) nameOf(s *source) string {
	for _, name := range []string{s.Name, s.Identity, s.Publication} {
		legible := true
		name = strings.Map(func(r rune) rune {
			if unicode.IsSpace(r) {
				return ' '
			}
			if glyph, err := p.font.GlyphIndex(nil, r); err != nil || glyph == 0 || !unicode.IsPrint(r) {
				if base := []rune(norm.NFD.String(string(r)))[0]; base < unicode.MaxASCII && unicode.IsLetter(base) {
					return base
				}
				legible = legible && !unicode.IsLetter(r)
				return -1
			}
			return r
		}, norm.NFC.String(name))
		name = strings.TrimSpace(name)
		if legible && name != "" {
			return name
		}
	}
	return ""
}

// text draws a line of text of a height in pixels on a box, shortened to fit within an area.
// place returns the box's top left corner.
func (p painter) text(s string, height int, within image.Rectangle, box color.Color, place func(size image.Point) image.Point) {
	face, err := opentype.NewFace(p.font, &opentype.FaceOptions{Size: float64(height), DPI: 72})
	if err != nil || s == "" { // NewFace has no error today
		return
	}
	padding := image.Pt(height/2, height/4)
	runes := []rune(s)
	for n := min(len(runes), maxLabel); n > 0 && font.MeasureString(face, s).Ceil()+2*padding.X > within.Dx(); n-- {
		s = string(runes[:n-1]) + "…"
	}
	metrics := face.Metrics()
	size := image.Pt(font.MeasureString(face, s).Ceil(), (metrics.Ascent + metrics.Descent).Ceil()).Add(padding.Mul(2))
	at := place(size)
	area := image.Rectangle{Min: at, Max: at.Add(size)}.Intersect(within)
	draw.Draw(p, area, image.NewUniform(box), image.Point{}, draw.Src)
	if dst, ok := p.SubImage(area).(draw.Image); ok {
		d := font.Drawer{Dst: dst, Src: image.White, Face: face, Dot: fixed.P(at.X+padding.X, at.Y+padding.Y+metrics.Ascent.Ceil())}
		d.DrawString(s)
	}
}
