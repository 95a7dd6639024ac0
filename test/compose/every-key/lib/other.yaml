services:
  part: { image: other, domainname: other.example.com }
