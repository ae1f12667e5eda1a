"""A reader who follows the pages of `pghalab ask` on real machines."""
