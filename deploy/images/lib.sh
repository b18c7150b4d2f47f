# Sourced by the scripts that make images.

# ldconfig and haproxy are in these directories, which are not in the PATH of an ordinary Debian user.
PATH=$PATH:/usr/sbin:/sbin

as_root() {
	if [ "$(id -u)" = 0 ]; then
		"$@"
	else
		sudo "$@"
	fi
}

# one_at_a_time waits for other scripts that make images: they share apt and the file .env.
one_at_a_time() {
	command -v flock >/dev/null || return 0
	exec 8<"${BASH_SOURCE[0]}"
	flock 8
}

# present IMAGE succeeds if the Docker engine has the image.
present() { docker image inspect "$1" >/dev/null 2>&1; }

# packages NAME... installs those of the Debian packages that are missing.
packages() {
	local missing=() p
	if ! command -v apt-get >/dev/null; then
		echo "the image is not available from a registry, and there is no apt-get to install $*" >&2
		return 1
	fi
	for p in "$@"; do
		dpkg -s "$p" 2>/dev/null | grep -q '^Status: .* installed' || missing+=("$p")
	done
	[ ${#missing[@]} -gt 0 ] || return 0
	as_root apt-get update -qq
	as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null
}

# new_root DIR creates a minimal root directory that any user may enter.
new_root() {
	mkdir -p "$1"/{bin,etc,tmp,var/lib}
	chmod 755 "$1"
	chmod 1777 "$1/tmp"
	printf 'hosts: files dns\n' >"$1/etc/nsswitch.conf"
	printf 'root:x:0:0:root:/root:/bin/sh\n' >"$1/etc/passwd"
	printf 'root:x:0:\n' >"$1/etc/group"
}

# add_busybox DIR adds a shell and small tools, like those in the Alpine variants of official images.
add_busybox() {
	local name
	cp "$(command -v busybox)" "$1/bin/busybox"
	for name in $("$1/bin/busybox" --list); do
		[ "$name" = busybox ] || ln -sf busybox "$1/bin/$name"
	done
}

# add_program DIR PROGRAM TARGET copies PROGRAM to DIR/TARGET. It also copies the shared libraries
# that the program links to, and those that glibc loads at run time to resolve names.
add_program() {
	local library
	install -D -m 755 "$2" "$1/$3"
	{
		ldd "$2" | awk '/=> \// {print $3} /^[[:space:]]*\/lib/ {print $1}'
		ldconfig -p | awk '/lib(nss_dns|nss_files|resolv|gcc_s)\.so/ {print $NF}'
	} | sort -u | while read -r library; do
		install -D "$(readlink -f "$library")" "$1/$library"
	done
}

# build_image DIR NAME builds DIR/Dockerfile. It shows the output of the builder only if the build fails.
build_image() {
	if ! docker build -q -t "$2" "$1" >"$1.log" 2>&1; then
		cat "$1.log" >&2
		return 1
	fi
}
