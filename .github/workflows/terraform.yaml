# Checks changes of the clusters, and shows their plan. Applies nothing.
name: terraform

on:
  pull_request:
    paths: ["terraform/**", ".github/workflows/terraform.yaml"]

concurrency:
  group: terraform-${{ github.ref }}
  cancel-in-progress: true

permissions:
  contents: read

env:
  TF_IN_AUTOMATION: "true"
  TF_INPUT: "false"

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - uses: hashicorp/setup-terraform@b9cd54a3c349d3f38e8881555d616ced269862dd # v3.1.2
        with:
          terraform_version: 1.11.4
          terraform_wrapper: false
      # `make delivery` runs the same checks with OpenTofu and a pinned provider.
      - run: terraform/check
      - name: tflint
        run: |
          go install github.com/terraform-linters/tflint@v0.64.0
          "$(go env GOPATH)/bin/tflint" --chdir=terraform --recursive
      - name: checkov
        run: |
          python3 -m venv "$RUNNER_TEMP/checkov"
          "$RUNNER_TEMP/checkov/bin/pip" install --quiet checkov==3.4.20
          "$RUNNER_TEMP/checkov/bin/checkov" --directory terraform --framework terraform --compact --quiet

  # Writes the plan to the summary of the run. Needs the variables that `docs/operation/deploy.md` lists.
  plan:
    if: vars.GCP_WORKLOAD_IDENTITY_PROVIDER != '' && github.event.pull_request.head.repo.full_name == github.repository
    needs: check
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: read
      id-token: write
    env:
      TF_VAR_project: ${{ vars.GCP_PROJECT }}
      TF_VAR_region: ${{ vars.GCP_REGION }}
      TF_VAR_domain: ${{ vars.MAREA_DOMAIN }}
      TF_VAR_repository: ${{ github.repository }}
      TF_VAR_repository_id: ${{ github.repository_id }}
      TF_VAR_state_bucket: ${{ vars.TERRAFORM_STATE_BUCKET }}
      ENVIRONMENT: ${{ vars.MAREA_ENVIRONMENT }}
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - uses: google-github-actions/auth@7c6bc770dae815cd3e89ee6cdf493a5fab2cc093 # v3.0.0
        with:
          workload_identity_provider: ${{ vars.GCP_WORKLOAD_IDENTITY_PROVIDER }}
          service_account: ${{ vars.GCP_PLAN_SERVICE_ACCOUNT }}
      - uses: hashicorp/setup-terraform@b9cd54a3c349d3f38e8881555d616ced269862dd # v3.1.2
        with:
          terraform_version: 1.11.4
          terraform_wrapper: false
      - name: Plan
        run: |
          set -o pipefail
          terraform -chdir=terraform/gcp init -backend-config="bucket=$TF_VAR_state_bucket" -backend-config="prefix=$ENVIRONMENT"
          # A plan only reads, so it needs no lock.
          terraform -chdir=terraform/gcp plan -no-color -lock=false -var-file="../environments/$ENVIRONMENT.tfvars" | tee plan.txt
          {
            echo "Plan of \`$ENVIRONMENT\`"
            echo '```'
            # A summary is limited to 1 MiB.
            tail -c 900000 plan.txt
            echo '```'
          } >>"$GITHUB_STEP_SUMMARY"
