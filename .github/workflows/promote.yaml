# Opens a pull request that gives pre the version of dev, or pro the version of pre, if the version board shows that it
# is healthy there. Reports merged versions to the board. Both need the variable MAREA_SERVER and the secret MAREA_TOKEN.
name: promote

on:
  workflow_dispatch:
    inputs:
      to:
        description: Environment to update
        type: choice
        options: [pre, pro]
        required: true
  push:
    branches: [main]
    paths: ["k8s/overlays/pre/**", "k8s/overlays/pro/**"]

permissions:
  contents: read

jobs:
  propose:
    if: github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
      pull-requests: write
      actions: write
    env:
      TO: ${{ inputs.to }}
      FROM: ${{ inputs.to == 'pro' && 'pre' || 'dev' }}
      GH_TOKEN: ${{ secrets.GITHUB_TOKEN }}
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
      - env:
          MAREA_SERVER: ${{ vars.MAREA_SERVER }}
          MAREA_TOKEN: ${{ secrets.MAREA_TOKEN }}
        run: .github/scripts/check-running "$FROM"
      - run: |
          tag=$(.github/scripts/set-images --show "$FROM")
          .github/scripts/set-images --copy "$FROM" "$TO"
          if git diff --quiet -- "k8s/overlays/$TO"; then
            echo "$TO runs $tag already" >>"$GITHUB_STEP_SUMMARY"
            exit 0
          fi
          git config user.name 'github-actions[bot]'
          git config user.email '41898282+github-actions[bot]@users.noreply.github.com'
          branch=promote/$TO-$tag
          git switch --create "$branch"
          git commit -m "Move $TO to $tag, which $FROM runs" -- "k8s/overlays/$TO"
          git push --force origin "$branch"
          # Looks for open pull requests only, because an earlier one may have been merged and reverted.
          if [ -z "$(gh pr list --head "$branch" --state open --json number --jq '.[].number')" ]; then
            gh pr create --base main --head "$branch" --title "Move $TO to $tag" \
              --body "$FROM runs $tag. Argo CD moves $TO once this is merged."
          fi
          # A push with this token starts no workflow. The pull request shows the result of this run.
          gh workflow run ci.yaml --ref "$branch"

  # Reports both environments, because a repeated report changes nothing.
  report:
    if: github.event_name == 'push' && vars.MAREA_SERVER != ''
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    strategy:
      matrix:
        environment: [pre, pro]
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - env:
          MAREA_SERVER: ${{ vars.MAREA_SERVER }}
          MAREA_TOKEN: ${{ secrets.MAREA_TOKEN }}
          ENVIRONMENT: ${{ matrix.environment }}
          RUN: ${{ github.server_url }}/${{ github.repository }}/actions/runs/${{ github.run_id }}
        run: |
          tag=$(.github/scripts/set-images --show "$ENVIRONMENT")
          curl -fsS -H "Authorization: Bearer $MAREA_TOKEN" --json "{\"service\": \"marea\", \"environment\": \"$ENVIRONMENT\", \"version\": \"$tag\", \"by\": \"$GITHUB_ACTOR\", \"link\": \"$RUN\"}" "$MAREA_SERVER/versions"
