"""The implementation of `glomers.testing`."""
