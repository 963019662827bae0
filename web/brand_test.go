package web_test

import (
	"bytes"
	"image"
	"image/png"
	"net/http"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/web"
)

func TestBrandIsOnEveryPage(t *testing.T) {
	var logo bytes.Buffer
	if err := png.Encode(&logo, image.NewGray(image.Rect(0, 0, 30, 10))); err != nil {
		t.Fatal(err)
	}
	pages, err := web.New(web.Config{Brand: web.Brand{Name: `A&B <assets/>`, Logo: logo.Bytes(), Color: "#00c"}})
	if err != nil {
		t.Fatal(err)
	}
	unbranded := pagesOf(newPages(t))
	for target, page := range pagesOf(pages) {
		body := bodyOf(t, get(t, page, http.MethodGet, target))
		if strings.Contains(body, "Sluice") || !strings.Contains(body, "A&amp;B &lt;assets/&gt;</title>") {
			t.Errorf("%s: got a page with the default name, or without the escaped one", target)
		}
		if asset := reference.FindString(body); strings.Contains(bodyOf(t, get(t, unbranded[target], http.MethodGet, target)), asset) {
			t.Errorf("%s: got %s, which browsers may have cached without the brand", target, asset)
		}
	}
	for name, want := range map[string]string{"icon.svg": `viewBox="0 0 30 10"`, "style.css": "--accent: #0000cc;"} {
		if !strings.Contains(bodyOf(t, get(t, pages.Assets, http.MethodGet, "/assets/"+name)), want) {
			t.Errorf("%s lacks %s", name, want)
		}
	}
}

func TestBrandValidate(t *testing.T) {
	for valid, brands := range map[bool][]web.Brand{
		true:  {{}, {Color: "FFCC00"}, {Color: "#fff"}, {Color: "#000"}, {Logo: []byte(`<?xml version="1.0"?><svg xmlns="http://www.w3.org/2000/svg"/>`)}},
		false: {{Color: "red"}, {Color: "#000;}"}, {Name: "a\nb"}, {Name: strings.Repeat("a", 41)}, {Logo: []byte{}}, {Logo: []byte("<html/>")}},
	} {
		for _, brand := range brands {
			if err := brand.Validate(); err == nil != valid {
				t.Errorf("%q: got %v, want valid=%t", brand, err, valid)
			}
		}
	}
}
