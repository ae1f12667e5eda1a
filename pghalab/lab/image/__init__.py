"""Build the container image of the nodes from the files in `pghalab/image/`.

Start with `build_image` in `build.py`. `base_image.py` provides Debian, from a registry or with debootstrap, and
`builder.py` talks to the build API of Docker or Podman.

An image is labelled with a digest of its source files, which shows whether it is outdated. If the nodes' image name is
taken by an image that pghalab did not build, the build fails instead of replacing it.
"""
