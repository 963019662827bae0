package main

import (
	"encoding/xml"
	"testing"
)

func TestPlot(t *testing.T) {
	var image struct {
		Bars []struct {
			Width string `xml:"width,attr"`
		} `xml:"rect"`
		Texts []string `xml:"text"`
	}
	if err := xml.Unmarshal([]byte(plot(sample)), &image); err != nil {
		t.Fatal(err)
	}
	// The background, and the one row whose ratio has a target.
	if len(image.Bars) != 2 || image.Bars[1].Width != "54" || image.Texts[2] != "browsers: CPU per packet, against naive" || image.Texts[3] != "0.18" {
		t.Errorf("got %+v", image)
	}
}
