# `multibeam check --schema=product` prints the JSON schema of this file, for your editor.
#
# A product to certify. `multibeam bundle` reads this file, and makes a submission vX.Y/DIRECTORY from each
# target of a run. All mistakes in this file are reported before anything is written.
apiVersion: multibeam.dev/v1
kind: Product

# Directory of the product. Its submissions are vX.Y/DIRECTORY.
directory: turbo

# The fields of PRODUCT.yaml. Put values that look like numbers in quotes: '1.30'.
product:
  # Legal entity that has signed the CNCF's participation form.
  vendor: Yoyodyne
  name: Turbo Encabulator
  # Version of the product, not of Kubernetes.
  version: v1.7.4
  # distribution, hosted platform, or installer.
  type: distribution
  # One sentence.
  description: A distribution of Kubernetes for all encabulating needs.
  website_url: https://yoyo.dyne/turbo
  # Required if the product is open source.
  repo_url: https://git.yoyo.dyne/turbo
  documentation_url: https://yoyo.dyne/turbo/docs
  # An SVG, AI, or EPS file that shows the product's name. Optional.
  product_logo_url: https://yoyo.dyne/turbo.svg
  contact_email_address: certificates@yoyo.dyne

# How to create a cluster of the product, in Markdown. Write the steps themselves, not only a link, so that
# others can follow them. This becomes part of README.md; `multibeam bundle` adds how the suite was run.
setup: |
  Three machines with Debian 13, 4 CPUs and 8 GB of memory each. On the first one:

      curl -LO https://yoyo.dyne/turbo/releases/turbo-v1.7.4.deb && apt install ./turbo-v1.7.4.deb
      turbo up --nodes 3

  When `turbo status` says `ready`, `turbo kubeconfig > kubeconfig` writes the kubeconfig.

# Values for single releases of Kubernetes. They override those above. (Default: none.)
# releases:
#   v1.36:
#     product:
#       version: v1.6.9

# Releases that can be certified now. Only needed if this build of Multibeam does not know the newest release
# yet. (Default: those that `multibeam conformance releases` prints.)
# qualifying: [v1.36, v1.37, v1.38]

# Values for single targets, by the name of the target. They override those for the release. Two targets of
# the same release need two directories. (Default: none.)
# targets:
#   v1.38-ipvs:
#     directory: turbo-ipvs
#     product:
#       name: Turbo Encabulator with IPVS
