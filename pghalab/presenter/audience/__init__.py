"""The page that the audience follows in their browsers."""
