# The levels that a report compares measured times with, the highest first. A recovery reaches
# the first level whose bounds it keeps. These tables are second-hand, and the standards say
# "minutes" and "hours" where a number stands here: check them against your own copy, and
# name the corrected file in console.recoveryLevelsFile.
standards:
- name: GB/T 20988-2025
  levels:
  - {name: "6", rtoSeconds: 600, rpoSeconds: 0}
  - {name: "5", rtoSeconds: 7200, rpoSeconds: 1800}
  - {name: "4", rtoSeconds: 43200, rpoSeconds: 21600}
  - {name: "3", rtoSeconds: 86400, rpoSeconds: 86400}
  - {name: "2", rtoSeconds: 604800, rpoSeconds: 604800}
  - {name: "1", rpoSeconds: 604800}
- name: JR/T 0044-2008
  levels:
  - {name: A, rtoSeconds: 21599, rpoSeconds: 899}
  - {name: B, rtoSeconds: 86399, rpoSeconds: 7199}
