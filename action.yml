name: Multibeam
description: Runs a Ginkgo suite or one shard of it, or merges the results of all jobs. See docs/ci.md.

inputs:
  command:
    description: >-
      `run`; `merge`; `durations`, which passes the timing history to the shards; or `install`, which only
      puts the binary on the PATH.
    default: run
  arguments:
    description: Arguments of the command, one per line. They are not interpreted by a shell. `--results=DIR` adds a copy of the run to that directory.
    default: ""
  shard:
    description: The shard that this job runs, such as 2/4.
    default: ""
  confirm-failures:
    description: With `true`, each failed spec is retried in isolation, and the summary says whether it fails consistently.
    default: "false"
  notes:
    description: A file with known failures, which do not fail the step. Give it to `run` and to `merge`. A certified run refuses it, so select the specs with `--focus`.
    default: ""
  version:
    description: The release to install. Defaults to the version of this action.
    default: ""
  sha256:
    description: The checksum of the binary. Defaults to the one in the release's SHA256SUMS.
    default: ""
  releases:
    description: The URL of a mirror, with a directory vVERSION for each release. Defaults to the releases of this action's repository.
    default: ""

outputs:
  run:
    description: The directory of the run.
    value: ${{ steps.results.outputs.run }}
  verdict:
    description: passed, failed, incomplete, or environment. Empty if there is no result.
    value: ${{ steps.results.outputs.verdict }}

runs:
  using: composite
  steps:
    - name: Install Multibeam
      id: setup
      shell: bash
      env:
        COMMAND: ${{ inputs.command }}
        ARGUMENTS: ${{ inputs.arguments }}
        SHARD: ${{ inputs.shard }}
        VERSION: ${{ inputs.version }}
        SHA256: ${{ inputs.sha256 }}
        RELEASES: ${{ inputs.releases }}
        REPOSITORY: ${{ github.action_repository }}
      run: |
        case $COMMAND in
          run | merge | durations | install) ;;
          *) echo "expected the command run, merge, durations, or install" >&2; exit 1 ;;
        esac
        case $RUNNER_OS-$RUNNER_ARCH in
          Linux-X64) arch=amd64 ;;
          Linux-ARM64) arch=arm64 ;;
          *) echo "Multibeam runs on Linux, on amd64 or arm64" >&2; exit 1 ;;
        esac
        version=${VERSION:-$(sed -n 's/^version = "\(.*\)"$/\1/p' "$GITHUB_ACTION_PATH/Cargo.toml")}
        version=${version#v}
        url=${RELEASES:-https://github.com/$REPOSITORY/releases/download}/v$version
        file=multibeam-$version-linux-$arch
        home=$(mktemp -d "$RUNNER_TEMP/multibeam-XXXXXXXX")
        get() { curl --fail --silent --show-error --location --retry 3 "$url/$1"; }
        get "$file" >"$home/$file"
        sum=${SHA256:-$(get SHA256SUMS | awk -v file="$file" '$2 == file { print $1 }')}
        echo "$sum  $home/$file" | sha256sum --check --strict
        install -D "$home/$file" "$home/bin/multibeam"
        echo "$home/bin" >>"$GITHUB_PATH"
        digest() { printf '%s\n' "$@" | sha256sum | cut -c 1-16; }
        source=cache durations=$RUNNER_TEMP/multibeam-durations.csv
        if [ "$COMMAND" = install ]; then
          source=none
        elif [[ $COMMAND == run && ($SHARD || $MULTIBEAM_SHARD || $ARGUMENTS == *--shard*) ]]; then
          source=artifact durations=$home/multibeam-durations.csv
        fi
        if [ $source != none ]; then touch "$durations"; fi
        {
          echo "home=$home"
          echo "durations=$durations"
          echo "durations-source=$source"
          echo "artifact=multibeam-$COMMAND-${home##*-}"
          echo "suite-key=multibeam-suite-$(digest "$file" "$ARGUMENTS")-"
          echo "durations-key=multibeam-durations-$(digest "$GITHUB_WORKFLOW")-"
        } >>"$GITHUB_OUTPUT"

    # All shards must divide by the same durations, but a cache can answer one job and not the next, without an error.
    # So shards never ask it. They take the artifact of an earlier job, or all use the built-in durations.
    - name: Restore the durations
      if: steps.setup.outputs.durations-source == 'cache'
      uses: actions/cache/restore@v6
      with:
        path: ${{ steps.setup.outputs.durations }}
        key: ${{ steps.setup.outputs.durations-key }}merged-
        restore-keys: ${{ steps.setup.outputs.durations-key }}merged-
    - name: Hand the durations to the shards
      if: inputs.command == 'durations'
      uses: actions/upload-artifact@v7
      with:
        name: multibeam-durations
        path: ${{ steps.setup.outputs.durations }}
        overwrite: true
    # A pattern may match nothing, but a download that goes wrong fails the job.
    - name: Take the durations of this workflow run
      if: steps.setup.outputs.durations-source == 'artifact'
      uses: actions/download-artifact@v8
      with:
        pattern: multibeam-durations
        merge-multiple: true
        path: ${{ steps.setup.outputs.home }}

    # Only the subdirectory `multibeam` is cached: credential plugins keep their tokens beside it.
    - name: Restore the suite
      id: suite
      if: inputs.command == 'run'
      uses: actions/cache/restore@v6
      with:
        path: ${{ runner.temp }}/multibeam-cache/multibeam
        key: ${{ steps.setup.outputs.suite-key }}
        restore-keys: ${{ steps.setup.outputs.suite-key }}

    - name: Download the results of all jobs
      if: inputs.command == 'merge'
      uses: actions/download-artifact@v8
      with:
        pattern: multibeam-run-*
        path: ${{ steps.setup.outputs.home }}/jobs

    - name: Run Multibeam
      if: inputs.command != 'install' && inputs.command != 'durations'
      shell: bash
      env:
        COMMAND: ${{ inputs.command }}
        ARGUMENTS: ${{ inputs.arguments }}
        SHARD: ${{ inputs.shard }}
        WORK: ${{ steps.setup.outputs.home }}
        CONFIRM: ${{ inputs.confirm-failures }}
        NOTES: ${{ inputs.notes }}
        DURATIONS: ${{ steps.setup.outputs.durations }}
      run: |
        arguments=(--results "$WORK/results" --durations "$DURATIONS")
        if [ "$COMMAND" = merge ]; then arguments+=("$WORK/jobs"); fi
        if [ -n "$SHARD" ]; then arguments+=(--shard "$SHARD"); fi
        if [[ $COMMAND == run && $CONFIRM == true ]]; then arguments+=(--confirm-failures); fi
        if [ -n "$NOTES" ]; then arguments+=(--notes "$NOTES"); fi
        while IFS= read -r line; do
          if [[ $line && $line != --results=* ]]; then arguments+=("$line"); fi
        done <<<"$ARGUMENTS"
        XDG_CACHE_HOME=$RUNNER_TEMP/multibeam-cache exec multibeam "$COMMAND" "${arguments[@]}"

    - name: Write the summary
      id: results
      if: always() && inputs.command != 'install' && steps.setup.outputs.home != ''
      shell: bash
      env:
        ARGUMENTS: ${{ inputs.arguments }}
        WORK: ${{ steps.setup.outputs.home }}
      run: |
        results=$(sed -n 's/^--results=//p' <<<"$ARGUMENTS")
        for run in "$WORK"/results/*/; do
          if [[ -d $run && $results ]]; then
            mkdir -p -- "$results"
            cp --archive -- "${run%/}" "$results"
          fi
          if [ -d "$run" ]; then echo "run=${run%/}" >>"$GITHUB_OUTPUT"; fi
          if [ -f "$run/run.json" ]; then
            echo "verdict=$(jq -r '.verdict // ""' "$run/run.json")" >>"$GITHUB_OUTPUT"
            echo "suites=$(jq '[.targets[].suite.digest]' "$run/run.json" | sha256sum | cut -c 1-16)" >>"$GITHUB_OUTPUT"
            multibeam report --github "$run"
          fi
        done

    # One name with such a character makes GitHub refuse the whole artifact. The run itself keeps its names.
    - name: Give the files names that an artifact can have
      if: always() && steps.results.outputs.run != ''
      shell: bash
      env:
        RUN: ${{ steps.results.outputs.run }}
        WORK: ${{ steps.setup.outputs.home }}
      run: |
        cp --archive --link "$RUN" "$WORK/upload"
        cd "$WORK/upload"
        refused=$'[":<>|*?\r\n]'
        find . -depth -name "*$refused*" -print0 >../renamed
        while IFS= read -r -d '' path; do
          name=${path##*/}
          mv --no-target-directory --backup=numbered "$path" "${path%/*}/${name//$refused/_}"
        done <../renamed

    # Hidden files stay here: the ledger, and what suite processes print outside of specs.
    - name: Upload the results
      if: always() && steps.results.outputs.run != ''
      uses: actions/upload-artifact@v7
      with:
        name: ${{ steps.setup.outputs.artifact }}
        path: ${{ steps.setup.outputs.home }}/upload
        include-hidden-files: false

    - name: Save the suite
      if: >-
        always() && inputs.command == 'run' && steps.results.outputs.verdict != '' &&
        !endsWith(steps.suite.outputs.cache-matched-key, steps.results.outputs.suites)
      uses: actions/cache/save@v6
      with:
        path: ${{ runner.temp }}/multibeam-cache/multibeam
        key: ${{ steps.setup.outputs.suite-key }}${{ steps.results.outputs.suites }}
    - name: Save the durations for the next night
      if: always() && inputs.command == 'merge' && steps.results.outputs.verdict != ''
      uses: actions/cache/save@v6
      with:
        path: ${{ steps.setup.outputs.durations }}
        key: ${{ steps.setup.outputs.durations-key }}merged-${{ github.run_id }}-${{ github.run_attempt }}
