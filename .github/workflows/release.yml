# Builds the packages, the images and the chart for a tag, and attaches them to a draft release. Then publishes the manual.
# docs/internals/releases.md has the steps before and after it. No job uses a cache, so no other run can affect the files.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  chart:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Compare the tag with the version
        run: |
          version=$(sed -n 's/^version = "\(.*\)"$/\1/p' Cargo.toml)
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "::error::The tag is $GITHUB_REF_NAME, but Cargo.toml has $version. Tag this commit as v$version."
            exit 1
          fi
      - name: Package the chart
        run: |
          helm lint deploy/helm/tanist
          helm package deploy/helm/tanist --destination files
          mv "files/tanist-${GITHUB_REF_NAME#v}.tgz" "files/tanist-chart-${GITHUB_REF_NAME#v}.tgz"
      - name: Take the notes from the changelog
        run: |
          # Relative links do not work on the page of a release.
          awk -v title="## ${GITHUB_REF_NAME#v}" '/^## / { inside = $0 == title; next } inside' CHANGELOG.md |
            sed -E "s|\]\(([^):]+)\)|]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/\1)|g" >files/notes.md
          test -s files/notes.md
      - uses: actions/upload-artifact@v6
        with:
          name: chart
          path: files
          if-no-files-found: error

  packages:
    needs: chart
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    # The runner's own glibc is too new for the supported systems. Debian 12 also has a QEMU that can set the page size.
    container: rust:1.100.1-bookworm
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Build the packages
        run: |
          cargo fetch --locked
          # Git refuses to read the checkout, which belongs to a user outside the container.
          TANIST_COMMIT=${GITHUB_SHA:0:8} cargo xtask package
      - name: Check the version
        run: diff <(target/dist/tanist --version) - <<<"tanist ${GITHUB_REF_NAME#v} (${GITHUB_SHA:0:8})"
      - name: Check the required glibc
        run: |
          glibc=$(readelf --version-info target/dist/tanist | grep -oP 'GLIBC_\K[0-9.]+' | sort -V | tail -n 1)
          if dpkg --compare-versions "$glibc" gt 2.34; then
            echo "::error::The program needs glibc $glibc, but the manual promises 2.34. Build it on an older system."
            exit 1
          fi
      - name: Run with pages of 4, 16 and 64 KiB
        if: runner.arch == 'ARM64'
        run: |
          apt-get update -q
          apt-get install -qy --no-install-recommends python3-venv qemu-user
          python3 -m venv target/venv
          target/venv/bin/pip install --quiet --requirement tests/requirements.txt
          target/venv/bin/pytest tests/deploy/test_page_sizes.py --tanist=target/dist/tanist
      - uses: actions/upload-artifact@v6
        with:
          name: packages-${{ runner.arch }}
          path: |
            target/dist/tanist_*.deb
            target/dist/tanist-*.tar.gz
          if-no-files-found: error

  image:
    needs: packages
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          name: packages-${{ runner.arch }}
          path: packages
      - name: Build, start and save the image
        run: |
          version=${GITHUB_REF_NAME#v}
          docker build --tag "tanist:$version" --file deploy/docker/Dockerfile packages
          docker run --detach --name trial --network none "tanist:$version"
          trap 'docker logs trial; docker rm --force trial' EXIT
          timeout 60 sh -c 'until docker exec trial tanist health; do sleep 1; done'
          test "$(docker exec trial redis-cli SET key value)" = OK
          docker save "tanist:$version" | gzip >"tanist-image-$version-$(uname -m).tgz"
      - uses: actions/upload-artifact@v6
        with:
          name: image-${{ runner.arch }}
          path: tanist-image-*.tgz
          if-no-files-found: error

  website:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: .ci/install website >>"$GITHUB_ENV"
      - run: website/build.py
      - uses: actions/upload-pages-artifact@v4
        with:
          path: target/website/book

  # Only the jobs below may write, and they run no code of the repository or of its dependencies.
  draft:
    needs: [chart, packages, image, website]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          merge-multiple: true
      - name: Create the draft
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          sha256sum tanist* >SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --draft --verify-tag \
            --title "Tanist ${GITHUB_REF_NAME#v}" --notes-file notes.md tanist* SHA256SUMS

  pages:
    needs: draft
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      pages: write
      id-token: write
    concurrency: pages
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - id: deploy
        uses: actions/deploy-pages@v4
