# The five problems of this cluster. Write one name or path after each colon.
never_leads:    # the server that cannot take over
archive_to:     # the directory to which archiving fails
unused_slot:    # the slot that keeps WAL for no client
alter_system:   # the setting that was changed outside Patroni
expires_soon:   # the server whose certificate expires within 30 days
