"""The story of a failure: the decisions in Patroni's logs, and the reason for the present state."""
