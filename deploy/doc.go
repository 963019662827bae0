// Package deploy has no code. Its tests check the deployment files: the image, the Compose
// files, the Helm chart and the systemd unit. They have the build tag e2e.
package deploy
