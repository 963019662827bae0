apiVersion: v2
name: sluice
description: WebRTC media gateway (WHIP in, WHEP out) as a cluster that supports rolling restarts without interrupting viewers
type: application
version: 0.2.0
appVersion: "0.6.0"
kubeVersion: ">=1.27.0-0"
