# Writes the layer of a recipe to $LAYER. The arguments are the layers below it. It runs in its own mount namespace.
set -euo pipefail
umask 022

# Each package is downloaded and decompressed once.
mkdir -p "$CACHE/debs"
cd "$CACHE/debs"
missing=()
for package in $PACKAGES; do
	[ -e "$package.tar" ] || missing+=("$package")
done
if [ ${#missing[@]} != 0 ]; then
	apt-get download -qq -o Dir::Cache::pkgcache="$CACHE/apt.bin" -o Acquire::Retries=3 "${missing[@]%%_*}"
	printf '%s\n' "${missing[@]}" |
		xargs -P "$(nproc)" -n 1 sh -ec 'dpkg-deb --fsys-tarfile "$0.deb" >"$0"; mv "$0" "$0.tar"; rm "$0.deb"'
fi

mount -t tmpfs none "$WORK"
cd "$WORK"
mkdir lower upper work root
for layer; do
	tar -xf "$layer" -C lower --numeric-owner
done
mount -t overlay -o lowerdir=lower,upperdir=upper,workdir=work,metacopy=off none root
if [ $# = 0 ]; then
	mkdir -p root/usr/{bin,sbin,lib,lib64}
	ln -s usr/{bin,sbin,lib,lib64} root
fi
for package in $PACKAGES; do
	tar -xf "$CACHE/debs/$package.tar" -C root --numeric-owner --keep-directory-symlink \
		--exclude=./usr/share/{doc,man,info,locale,lintian,bash-completion} --exclude=gconv
done
if [ -n "$CONDA" ]; then
	micromamba create -y -q -p "$WORK/root/opt/conda" --relocate-prefix /opt/conda --always-copy -c conda-forge $CONDA
	rm -rf root/opt/conda/{conda-meta,include,man,share/{doc,man,info,locale},lib/*.a}
fi
tar -cC "$FILES" . | tar -xC root --keep-directory-symlink --no-overwrite-dir

mount -t tmpfs none root/dev
cp -a /dev/{null,zero,random,urandom} root/dev
unshare --net --pid --fork --root=root --mount-proc /usr/bin/env -i PATH=/usr/local/bin:/usr/sbin:/usr/bin bash -ec "$RUN"
tar -cf "$LAYER" -C upper --numeric-owner --xattrs --xattrs-include=security.capability .
