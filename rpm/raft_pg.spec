# Packages raft_pg for a server from PostgreSQL's own RPM repository (PGDG).  Choose its version with
#     rpmbuild --define 'pgmajorversion 17' ...

%global sname raft_pg
%{!?pgmajorversion:%global pgmajorversion 18}
%{!?pginstdir:%global pginstdir /usr/pgsql-%{pgmajorversion}}

# An older minor version may lack a symbol that the library has found in the headers.
%{!?pgversion:%global pgversion %((%{pginstdir}/bin/pg_config --version 2>/dev/null || echo PostgreSQL %{pgmajorversion}) | cut -d ' ' -f 2)}

Name:           %{sname}_%{pgmajorversion}
Version:        1.1.0
Release:        1%{?dist}
Summary:        High availability by Raft consensus for PostgreSQL %{pgmajorversion}
License:        PostgreSQL
Source0:        %{sname}-%{version}.tar.gz

BuildRequires:  gcc
BuildRequires:  krb5-devel
BuildRequires:  libicu-devel
BuildRequires:  libmicrohttpd-devel
BuildRequires:  make
BuildRequires:  openssl-devel
BuildRequires:  postgresql%{pgmajorversion}-devel
Requires:       postgresql%{pgmajorversion}-server >= %{pgversion}
# raft_verify() checks indexes with amcheck.
Recommends:     postgresql%{pgmajorversion}-contrib

%description
With raft_pg, several PostgreSQL servers elect a leader and replicate their
databases. A transaction becomes visible only once a majority of them has it
on disk, and a dead leader is replaced within three seconds.

Background workers run the consensus over ordinary libpq connections, so it
needs no agent and no other service.

%prep
%setup -q -n %{sname}-%{version}

%build
PATH=%{pginstdir}/bin:$PATH %make_build

%install
PATH=%{pginstdir}/bin:$PATH %make_install
install -D -m 644 README.md %{buildroot}%{pginstdir}/doc/extension/README-%{sname}.md
# Let check-rpaths accept the server's own directory, in which the library finds libpq.
export QA_RPATHS=0x0002

%files
%license LICENSE
%doc README.md CHANGELOG.md doc
%doc %{pginstdir}/doc/extension/README-%{sname}.md
%{pginstdir}/lib/%{sname}.so
%dir %{pginstdir}/lib/plugins
%{pginstdir}/lib/plugins/%{sname}.so
%{pginstdir}/share/extension/%{sname}.control
%{pginstdir}/share/extension/%{sname}--*.sql

%changelog
* Fri Jan 08 2027 The raft_pg authors - 1.1.0-1
- See CHANGELOG.md.  Once all servers have this version, run ALTER EXTENSION raft_pg UPDATE.

* Tue Jan 05 2027 The raft_pg authors - 1.0.0~rc4-1
- The first release: see CHANGELOG.md.
