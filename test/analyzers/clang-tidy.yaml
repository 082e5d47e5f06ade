# The checks that point at bugs, without those that object to PostgreSQL's ordinary C.
Checks:
  - '-*'
  - bugprone-*
  - -bugprone-assignment-in-if-condition
  - -bugprone-easily-swappable-parameters
  - -bugprone-implicit-widening-of-multiplication-result
  - -bugprone-macro-parentheses
  - -bugprone-multi-level-implicit-pointer-conversion
  - -bugprone-narrowing-conversions
  - -bugprone-reserved-identifier
  - -bugprone-switch-missing-default-case
  - clang-analyzer-*
  - -clang-analyzer-optin.*
  - -clang-analyzer-security.insecureAPI.DeprecatedOrUnsafeBufferHandling
  - misc-redundant-expression
  - readability-misleading-indentation
  - readability-suspicious-call-argument
WarningsAsErrors: '*'

# A new header is analyzed by itself, and an old one not at all.
HeaderFilterRegex: '^$'
