# Facts about this cluster. Beside each one is the command that finds it.
# Write a name, a path, or yes or no.
cluster:         # patronictl list
leader:          # patronictl list
never_leads:     # patronictl list, tag nofailover
configuration:   # systemctl cat patroni
paused:          # patronictl list, last line
synchronous:     # patronictl show-config
failsafe:        # patronictl show-config
watchdog:        # fuser /dev/watchdog, on the leader
backups_on:      # grep repo1-host= /etc/pgbackrest.conf
# Run the last two commands on the machine that has the backups.
nightly_backup:  # systemctl is-enabled pgbackrest-backup.timer
restore_tested:  # ls /var/log/pgbackrest
