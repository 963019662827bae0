// Package metrics exports a node's statistics to Prometheus.
//
// Components keep their own counters. A Source reads them at each scrape and writes
// them to a Sink. This package has the sources for the libraries, which do not
// depend on Prometheus. Metric names and labels are part of the released API.
package metrics

import (
	"log/slog"
	"net/http"
	"runtime"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/sluicemedia/sluice/internal/base/version"
)

// Sink receives the samples of one scrape.
type Sink = chan<- prometheus.Metric

// Source writes its current samples to a Sink.
type Source func(Sink)

// Describe implements prometheus.Collector. It describes nothing, because the
// metrics of a Source depend on the configuration.
func (Source) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (s Source) Collect(out Sink) { s(out) }

type number interface {
	~int | ~int64 | ~uint64 | ~float64
}

// Gauge writes one sample of a gauge. Labels are pairs of name and value.
func Gauge[T number](out Sink, name, help string, value T, labels ...string) {
	out <- sample(prometheus.GaugeValue, name, help, float64(value), labels)
}

// Counter writes one sample of a counter. Labels are pairs of name and value.
func Counter[T number](out Sink, name, help string, value T, labels ...string) {
	out <- sample(prometheus.CounterValue, name, help, float64(value), labels)
}

// Bool writes one sample of a gauge that is 1 or 0.
func Bool(out Sink, name, help string, value bool, labels ...string) {
	n := 0
	if value {
		n = 1
	}
	Gauge(out, name, help, n, labels...)
}

// GaugeBy writes a gauge with one sample for each value of a label.
func GaugeBy[K ~string, T number](out Sink, name, help, label string, values map[K]T, labels ...string) {
	for key, value := range values {
		Gauge(out, name, help, value, append([]string{label, string(key)}, labels...)...)
	}
}

// CounterBy writes a counter with one sample for each value of a label.
func CounterBy[K ~string, T number](out Sink, name, help, label string, values map[K]T, labels ...string) {
	for key, value := range values {
		Counter(out, name, help, value, append([]string{label, string(key)}, labels...)...)
	}
}

func sample(kind prometheus.ValueType, name, help string, value float64, labels []string) prometheus.Metric {
	var names, values []string
	for i := 0; i < len(labels); i += 2 {
		names, values = append(names, labels[i]), append(values, labels[i+1])
	}
	desc := prometheus.NewDesc(name, help, names, nil)
	m, err := prometheus.NewConstMetric(desc, kind, value, values...)
	if err != nil {
		return prometheus.NewInvalidMetric(desc, err)
	}
	return m
}

// Handler serves the sources, with the metrics of the build, the runtime and the
// process. It does not use the global registry, which other libraries write to.
func Handler(log *slog.Logger, sources ...Source) http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(Source(buildInfo), collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	for _, s := range sources {
		registry.MustRegister(s)
	}
	return promhttp.HandlerFor(registry, promhttp.HandlerOpts{
		EnableOpenMetrics: true,
		ErrorHandling:     promhttp.ContinueOnError,
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelWarn),
	})
}

func buildInfo(out Sink) {
	Gauge(out, "sluice_build_info", "Always 1; the labels describe the build.", 1, "version", version.String(), "go", runtime.Version())
}
