# What make release builds into dist/. It publishes nothing. docs/install.md describes the files.
version: 2
project_name: kvorum

# The Go client is a module with tags of its own.
git:
  ignore_tags: ["client/*"]

snapshot:
  version_template: "{{ incminor .Version }}-dev.{{ .CommitTimestamp }}"

before:
  hooks: [deploy/release/prepare.sh]

builds:
  - main: ./cmd/kvorum
    env: [CGO_ENABLED=0]
    goos: [linux, darwin]
    goarch: [amd64, arm64]
    flags: [-trimpath]
    ldflags: ["-s -w -X main.builtFrom=v{{ .Version }}{{ if .IsSnapshot }}+{{ .ShortCommit }}{{ end }}"]
    mod_timestamp: "{{ .CommitTimestamp }}"

archives:
  - wrap_in_directory: true
    builds_info: {owner: root, group: root}
    files:
      - {src: bin/release/.pages, dst: .}
      - {src: "bin/release/clients/*", dst: clients}
      - {src: bin/release/NOTICES, strip_parent: true}

# Has the Go client.
source:
  enabled: true
  name_template: "kvorum_{{ .Version }}_source"
  prefix_template: kvorum/

nfpms:
  - formats: [deb]
    description: Sharded, replicated, linearizable key-value store with an HTTP API
    maintainer: The kvorum maintainers <maintainers@kvorum.invalid>
    license: Apache-2.0
    section: database
    dependencies: [passwd, procps] # useradd; kill for systemctl reload
    scripts:
      postinstall: deploy/release/debian/postinst
      preremove: deploy/release/debian/prerm
      postremove: deploy/release/debian/postrm
    contents:
      - {src: deploy/release/debian/kvorum.yaml, dst: /etc/kvorum.yaml, type: config}
      - {src: deploy/kvorum.service, dst: /usr/lib/systemd/system/kvorum.service}
      - {src: cmd/kvorum/completion/kvorum.bash, dst: /usr/share/bash-completion/completions/kvorum}
      - {src: cmd/kvorum/completion/kvorum.zsh, dst: /usr/share/zsh/vendor-completions/_kvorum}
      - {src: cmd/kvorum/completion/kvorum.fish, dst: /usr/share/fish/vendor_completions.d/kvorum.fish}
      - {src: bin/release/clients, dst: /usr/share/kvorum/clients}
      - {src: bin/release/NOTICES, dst: /usr/share/doc/kvorum/copyright}
      - {src: bin/release/.pages, dst: /usr/share/doc/kvorum}

checksum:
  name_template: checksums.txt

changelog: {disable: true}
release: {disable: true}
