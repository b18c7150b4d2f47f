#!/bin/bash
# Installs, runs, upgrades and purges the Debian package. check.sh runs this script in its container.
set -eux
trap 'journalctl --no-pager --lines 30 --unit kvorum' ERR
export KVORUM_ATTEMPTS=0 KVORUM_TIMEOUT=1m
pid() { systemctl show --value --property MainPID kvorum; }
until systemctl is-active --quiet multi-user.target; do sleep 1; done

dpkg --install /kvorum.deb
[ "$(pid)" = 0 ]
systemctl enable --now kvorum
kvorum put greeting hello
[ "$(stat -c '%U %a' /var/lib/kvorum)" = "kvorum 700" ]

bash -c '. /usr/share/bash-completion/bash_completion; _completion_loader kvorum; complete -p kvorum' | grep _kvorum
zsh -c 'autoload compinit
	compinit -D
	_describe() { print -l $found }
	words=(kvorum clu) CURRENT=2
	$_comps[kvorum]' | grep ^cluster

echo "log-format: json" >>/etc/kvorum.yaml
first=$(pid)
systemctl reload kvorum
until journalctl --unit kvorum | grep '"level"'; do sleep 1; done

# An upgrade leaves the process and the configuration alone.
dpkg --install /kvorum.deb
[ "$(pid)" = "$first" ]
grep log-format /etc/kvorum.yaml

kill -KILL "$first"
[ "$(kvorum get greeting)" = hello ]

dpkg --purge kvorum
[ -z "$(pgrep -x kvorum)" ]
[ -z "$(find /etc /usr -name '*kvorum*')" ]

# Purging must have kept the data. Install the package again, now with a secret as in docs/deploy.md.
dpkg --install /kvorum.deb
kvorum secret new /root/kvorum.secret
install -m 600 -o kvorum /root/kvorum.secret /etc/kvorum.secret
sed -i -E 's/^#(listen|peer-listen|secret-file)/\1/' /etc/kvorum.yaml
systemctl start kvorum
[ "$(kvorum get greeting --secret-file /etc/kvorum.secret --endpoint https://127.0.0.1:8080)" = hello ]
systemctl stop kvorum
[ "$(systemctl show --value --property Result kvorum)" = success ]
dpkg --purge kvorum
