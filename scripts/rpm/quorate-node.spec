# Built by scripts/package.mjs, which defines `version`, `homepage` and `tree`, the folder with all files in the same places as on the host.
Name: quorate-node
Version: %{version}
Release: 1
Summary: Node.js for quorate, where that of the distribution is too old
License: MIT
URL: %{homepage}
AutoReqProv: no
Requires: glibc >= 2.28, libatomic, libstdc++

%description
Other programs do not use it.

%install
cp -a %{tree}/. %{buildroot}

%files
/usr/lib/quorate/node
/usr/share/doc/quorate-node
