apiVersion: v2
name: holdfast
description: Distributed locks with fencing tokens, leader election and global rate limits
type: application
version: 0.4.0
appVersion: "0.4.0"
# The sidecar is an init container that keeps running, which needs 1.29.
kubeVersion: ">=1.29.0-0"
