apiVersion: v2
name: greeter
description: A pod that logs a value of its release.
version: 0.1.0
