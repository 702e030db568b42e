# shellcheck shell=bash
# Patches a copy of the source with seeded bugs. Each patch gets a switch, so that one build is enough for all.

# copy_source DIRECTORY
copy_source() {
    rm -rf "$1"
    mkdir -p "$1"
    cp -R .cargo Cargo.* rust-toolchain.toml benches crates examples init src stand-ins tests "$1/"
}

# patch_source LIST DIRECTORY SWITCH: SWITCH is an expression of Rust with the name of the active bug.
patch_source() {
    local line name file right text
    while read -r line; do
        case $line in
        '' | '#'*) ;;
        '- '*) right=${line#- } ;;
        '+ '*)
            text=$(<"$2/$file")
            if [[ $text != *"$right"* || $text == *"$right"*"$right"* ]]; then
                echo "the expression of $name must occur once in $file, also after the patches before it" >&2
                exit 1
            fi
            printf '%s\n' "${text%%"$right"*}(if $3 == \"$name\" { ${line#+ } } else { $right })${text#*"$right"}" >"$2/$file"
            ;;
        *) read -r name file _ <<<"$line" ;;
        esac
    done <"$1"
}
