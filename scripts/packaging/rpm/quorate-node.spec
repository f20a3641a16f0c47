# Built by scripts/packaging/package.mjs, which defines `version`, `homepage` and `tree`. The last is a folder
# with the files laid out as on a host.
Name: quorate-node
Version: %{version}
Release: 1
Summary: Node.js for quorate, where the distribution's version is too old
License: MIT
%{?homepage:URL: %{homepage}}
AutoReqProv: no
Requires: glibc >= 2.28, libatomic, libstdc++

%description
A private copy of Node.js that no other program uses.

%install
cp -a %{tree}/. %{buildroot}

%files
/usr/lib/quorate/node
/usr/share/doc/quorate-node
