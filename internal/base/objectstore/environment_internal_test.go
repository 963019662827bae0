package objectstore

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
)

func TestIgnoredVariables(t *testing.T) {
	const endpoint = "http://127.0.0.1:1"
	regions, endpoints := []string{"AWS_REGION", "AWS_DEFAULT_REGION"}, []string{"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"}
	for _, c := range []struct {
		cfg  Config
		want []string
	}{
		{Config{URL: "s3://bucket"}, slices.Concat(regions, endpoints)},
		{Config{URL: "s3://bucket", Region: "eu-west-1"}, endpoints},
		{Config{URL: "s3://bucket", Endpoint: endpoint}, regions},
		{Config{URL: endpoint + "/bucket", Region: "eu-west-1"}, nil},
	} {
		var got []string
		for _, v := range c.cfg.ignoredVariables(func(string) string { return "set" }) {
			got = append(got, v.name)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%+v: got %q, want %q", c.cfg, got, c.want)
		}
		if got := c.cfg.ignoredVariables(func(string) string { return "" }); got != nil {
			t.Errorf("%+v in an empty environment: got %q", c.cfg, got)
		}
	}
}

func TestOpenWarnsOfIgnoredVariables(t *testing.T) {
	t.Setenv("AWS_REGION", "eu-west-1")
	var log strings.Builder
	cfg := DefaultConfig()
	cfg.URL, cfg.AccessKey, cfg.SecretKey, cfg.Log = "http://127.0.0.1:1/bucket", "access", "secret", slog.New(slog.NewTextHandler(&log, nil))
	s, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	s.Close()
	if got := log.String(); !strings.Contains(got, "AWS_REGION") || !strings.Contains(got, "--record-region") {
		t.Errorf("got the log %q, want the variable and the flag", got)
	}
}

func TestIsAmazon(t *testing.T) {
	for host, want := range map[string]bool{
		"s3.amazonaws.com": true, "s3.cn-north-1.amazonaws.com.cn": true, "S3.EU-WEST-1.AMAZONAWS.COM": true,
		"s3.example.cn": false, "notamazonaws.com.cn": false, "s3.amazonaws.com.example": false, "127.0.0.1": false,
	} {
		if got := isAmazon(host); got != want {
			t.Errorf("%s: got %v, want %v", host, got, want)
		}
	}
}
