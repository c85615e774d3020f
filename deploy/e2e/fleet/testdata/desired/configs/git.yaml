name: /git/prices
text: |
  milk 1.10
  tea 2.50
---
name: /git/site
from: files/site
