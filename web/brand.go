package web

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/xml"
	"errors"
	"fmt"
	"html"
	"image"
	_ "image/jpeg" // for the size of a logo
	_ "image/png"  // likewise
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	defaultName  = "Sluice"
	iconColor    = "#0a7d74"
	maxBrandName = 40 // characters
)

// Brand is the operator's identity on the pages. An empty field keeps that of Sluice.
type Brand struct {
	Name string
	// Logo is an SVG, PNG or JPEG image. It is also the pages' icon.
	Logo []byte
	// Color has the form #rrggbb or #rgb. Each theme darkens or lightens it until text is legible.
	Color string
}

// Validate returns the error that New would return for b.
func (b Brand) Validate() error {
	_, err := b.edits()
	return err
}

// edits returns, by the name of an asset, the function that brands it.
func (b Brand) edits() (map[string]func([]byte) []byte, error) {
	if utf8.RuneCountInString(b.Name) > maxBrandName || strings.ContainsFunc(b.Name, unicode.IsControl) {
		return nil, fmt.Errorf("the name must have at most %d characters, on one line", maxBrandName)
	}
	edits := map[string]func([]byte) []byte{}
	if b.Color != "" {
		c, err := parseColor(b.Color)
		if err != nil {
			return nil, err
		}
		edits["style.css"] = func(css []byte) []byte { return append(css, accentRules(c)...) }
		edits["icon.svg"] = func(svg []byte) []byte { return bytes.ReplaceAll(svg, []byte(iconColor), []byte(c.String())) }
	}
	if b.Logo != nil {
		svg, err := asSVG(b.Logo)
		if err != nil {
			return nil, err
		}
		edits["icon.svg"] = func([]byte) []byte { return svg }
	}
	return edits, nil
}

// withName replaces the name where it ends an element, and declares it for scripts and link previews.
func (b Brand) withName(page []byte) []byte {
	name := cmp.Or(strings.TrimSpace(b.Name), defaultName)
	page = bytes.ReplaceAll(page, []byte(defaultName+"</"), []byte(html.EscapeString(name)+"</"))
	return withOpenGraph(page, "site_name", name)
}

// asSVG wraps a raster image, so that the logo has one URL whatever its format.
func asSVG(logo []byte) ([]byte, error) {
	if size, format, err := image.DecodeConfig(bytes.NewReader(logo)); err == nil {
		const wrapper = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d"><image width="100%%" height="100%%" href="data:image/%s;base64,%s"/></svg>`
		return fmt.Appendf(nil, wrapper, size.Width, size.Height, format, base64.StdEncoding.EncodeToString(logo)), nil
	}
	var root struct {
		XMLName xml.Name `xml:"http://www.w3.org/2000/svg svg"`
	}
	if xml.Unmarshal(logo, &root) != nil {
		return nil, errors.New("the logo must be a PNG or JPEG image, or an SVG image in UTF-8 with an xmlns attribute")
	}
	return logo, nil
}
