# One node, for clients on this machine. All settings: /usr/share/doc/kvorum/docs/configuration.md
data: /var/lib/kvorum

# For a cluster, set these before the first start: /usr/share/doc/kvorum/docs/deploy.md
#join: kv1:7080,kv2:7080,kv3:7080
#listen: 0.0.0.0:8080
#peer-listen: 0.0.0.0:7080
#secret-file: /etc/kvorum.secret
