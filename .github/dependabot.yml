version: 2
updates:
  - package-ecosystem: cargo
    directory: /
    schedule:
      interval: weekly
    # Bad releases are often withdrawn within days.
    cooldown:
      default-days: 7
    groups:
      crates:
        patterns: ["*"]
    ignore:
      # Update it by hand, after hours of the fault suite.
      - dependency-name: "openraft*"
  - package-ecosystem: github-actions
    directories: [/, /.github/actions/*]
    schedule:
      interval: weekly
    cooldown:
      default-days: 7
    groups:
      actions:
        patterns: ["*"]
