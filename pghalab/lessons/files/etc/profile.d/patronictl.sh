# With this variable, patronictl needs no -c. Nodes without a database server have a file only for patronictl.
case $HOSTNAME in
    pgha1 | pgha2 | pgha3) export PATRONICTL_CONFIG_FILE=/pgha/config/patroni.yaml ;;
    *)
        export PATRONICTL_CONFIG_FILE=/etc/patronictl.yaml
        # Some lessons start a second cluster here. A shell that is open already must then control that one.
        patronictl() {
            local file=/pgha/config/patroni.yaml
            [ -e $file ] || file=/etc/patronictl.yaml
            PATRONICTL_CONFIG_FILE=$file command patronictl "$@"
        }
        ;;
esac
