# With this variable, patronictl needs no -c. Nodes without a database server have a file only for patronictl.
case $HOSTNAME in
    pgha1 | pgha2 | pgha3) export PATRONICTL_CONFIG_FILE=/pgha/config/patroni.yaml ;;
    *) export PATRONICTL_CONFIG_FILE=/etc/patronictl.yaml ;;
esac
