package gateway

// ParseFile reads the text of a configuration file.
func ParseFile(text []byte) (map[string]string, error) {
	file, err := parseFile("test.yaml", text)
	return file.values, err
}

// FromValues builds a Config from the text values of settings.
var FromValues = fromValues

// StopTime limits the wait for running requests.
const StopTime = httpStopTimeout
