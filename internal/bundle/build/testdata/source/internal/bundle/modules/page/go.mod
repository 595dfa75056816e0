module example.org/page

go 1.26

require example.org/upstream v1.0.0

replace example.org/upstream => ./upstream
