# build.sh defines number and tree. The programs are packed as they were built.
%global __os_install_post %{nil}
%global _build_id_links none
%global _buildhost tripod.dev

Name: tripod
Version: %{number}
Release: 1
Summary: Control plane for Kubernetes clusters in three centers
License: Apache-2.0
AutoReqProv: no

%description
A member of the hub with its unit for systemd, and tripodctl.

%install
cp -al "%{tree}/usr" "%{buildroot}"

%post
# Nothing restarts here: unattended upgrades could stop a majority of the members at once.
[ ! -d /run/systemd/system ] || systemctl daemon-reload
if [ "$1" = 1 ]; then
	echo "next: write /etc/tripod/hub.yaml (tripod-hub --help), then: systemctl enable --now tripod-hub"
else
	echo "next, on one member at a time: systemctl restart tripod-hub"
fi

%preun
[ "$1" != 0 ] || [ ! -d /run/systemd/system ] || systemctl disable --now tripod-hub

%files
/usr/bin/*
/usr/lib/systemd/system/tripod-hub.service
/usr/share/doc/tripod
