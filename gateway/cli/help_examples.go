package cli

// commonSettings are the flags that `sluice serve --help` shows, each described in one
// line. `sluice --help` shows the first settingsOnFirstScreen of them.
var commonSettings = []helpRow{
	{"--http", "HTTP address"},
	{"--auth-token-file", "Static tokens: token room-pattern grant,grant"},
	{"--acme-domains", "Host names to get HTTPS certificates for"},
	{"--advertise", "Public addresses for media, behind NAT"},
	{"--config", "YAML file of settings"},
	{"--rtmp", "RTMP address for encoders, such as :1935"},
	{"--srt", "SRT address for encoders, such as :8890"},
	{"--dial-allow", "Private networks of cameras and destinations"},
	{"--data", "Persistent state"},
	{"--media", "Media address [default: :8189]"},
	{"--url", "Public base URL, behind a proxy"},
	{"--tls-cert", "Certificate chain for HTTPS"},
	{"--tls-key", "Private key of --tls-cert"},
	{"--auth-key-file", "Key that verifies JWTs from sluice token"},
	{"--public-rooms", "Rooms that play without a token"},
	{"--open", "Allow a public address without authentication"},
	{"--admin", "Metrics address"},
	{"--cluster", "Address for cluster traffic"},
	{"--join", "Other nodes of the cluster"},
}

const settingsOnFirstScreen = 5

// examples holds the shell commands in help and the man page, by command path.
var examples = map[string][]string{
	"sluice": {
		"sluice      # try it at http://127.0.0.1:8080",
		"sluice init media.example.org",
		"sluice doctor https://media.example.org --token-file admin.txt",
	},
	"sluice init": {
		"sluice init",
		"sluice init media.example.org",
		"sluice init 192.168.1.10:8080",
	},
	"sluice serve": {
		"sluice      # try it at http://127.0.0.1:8080",
		"sluice --http :8080 --advertise 203.0.113.7 --auth-token-file keys.txt",
		"sluice --http :443 --acme-domains media.example.org --auth-token-file keys.txt",
		"sluice config sample > sluice.yaml",
		"sluice --config sluice.yaml",
	},
	"sluice rooms": {
		"sluice rooms create studio --url media.example.org --token-file admin.txt",
	},
	"sluice rooms create": {
		"sluice rooms create studio --public --record auto",
		"sluice rooms create board --password-file - --guests publish,subscribe",
		"sluice rooms create show --dvr 2h --dvr-viewers --reconnect-window 5m",
	},
	"sluice rooms update": {
		"sluice rooms update studio --locked --no-public",
		"sluice rooms update studio --reset password,max-viewers",
	},
	"sluice rooms sources set": {
		"sluice rooms sources set yard main rtsp://admin@192.168.1.20/stream1 \\\n  --secret-file camera.txt --on-demand",
	},
	"sluice rooms sources update": {
		"sluice rooms sources update yard main --secret-file camera.txt",
	},
	"sluice rooms destinations update": {
		"sluice rooms destinations update studio twitch --no-enabled",
	},
	"sluice rooms destinations set": {
		"sluice rooms destinations set studio twitch \\\n  rtmps://ingest.global-contribute.live-video.net/app --secret-file key.txt",
	},
	"sluice rooms dvr": {
		"sluice rooms dvr list show",
		"sluice rooms dvr clip show --from 5m --to now -o goal.mp4",
		"sluice rooms dvr erase show --to 7d",
	},
	"sluice rooms invite create": {
		"sluice rooms invite create studio --name Press --grants subscribe --ttl 2d",
	},
	"sluice analytics": {
		"sluice analytics --from 7d",
		"sluice analytics --room studio --from 2030-01-31 --to 2030-01-31 --by hour",
		"sluice analytics --from 30d --by country --csv > countries.csv",
	},
	"sluice token": {
		"sluice token --key-file jwt.key --identity ada --room studio --publish",
		"sluice token --key-file jwt.key --identity ops --room '*' --all --ttl 8h",
	},
	"sluice cluster": {
		"sluice cluster status --url https://media.example.org --token-file admin.txt",
		"sluice cluster drain node-2 --wait",
	},
	"sluice recording": {
		"sluice recording ls --data /var/lib/sluice",
		"sluice recording verify talk.mp4 --complete",
		"sluice recording compose ./talk --layout speaker --to talk.mp4",
	},
	"sluice backup": {
		"sluice backup --config sluice.yaml -o sluice-backup.tar.gz",
	},
	"sluice restore": {
		"sluice restore ../sluice-backup.tar.gz",
	},
	"sluice config": {
		"sluice config sample > sluice.yaml",
		"sluice config check sluice.yaml --strict",
	},
	"sluice health": {
		"sluice health",
		"sluice health --config /etc/sluice/sluice.yaml --ready",
		"sluice health https://media.example.org",
	},
	"sluice doctor": {
		"sluice doctor --config sluice.yaml",
		"sluice doctor https://media.example.org --token-file key.txt",
	},
	"sluice bench": {
		"sluice bench --whip http://127.0.0.1:8080/whip/load \\\n  --whep http://127.0.0.1:8080/whep/load --viewers 10,100",
	},
	"sluice conformance": {
		"sluice conformance --whip 'http://127.0.0.1:8080/whip/{room}' \\\n  --whep 'http://127.0.0.1:8080/whep/{room}'",
	},
	"sluice completion": {
		"sluice completion bash > ~/.local/share/bash-completion/completions/sluice",
		"sluice completion zsh > \"${fpath[1]}/_sluice\"",
		"sluice completion fish > ~/.config/fish/completions/sluice.fish",
	},
	"sluice help": {
		"sluice help cluster drain",
		"sluice help settings https",
		"sluice help --man > sluice.1",
	},
}
