apiVersion: v2
name: pollux
description: A Raft-replicated nameserver tier over two datacentres and a witness
type: application
version: 0.7.0
appVersion: 0.7.0
kubeVersion: ">=1.27.0-0"
