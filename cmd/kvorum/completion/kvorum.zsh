#compdef kvorum
# zsh completion for kvorum: source <(kvorum completion zsh), after compinit
_kvorum() {
	local word help
	local -a found
	while IFS=$'\t' read -r word help; do
		found+=("${word//:/\\:}${help:+:$help}")
	done < <("${words[1]}" complete -- "${(@)words[2,CURRENT]}" 2>/dev/null)
	if (( ${#found} )); then _describe kvorum found; else _files; fi
}
# As a file in fpath, this runs at the first completion, and must do that one, too.
if [[ $funcstack[1] == _kvorum ]]; then _kvorum; else compdef _kvorum kvorum; fi
